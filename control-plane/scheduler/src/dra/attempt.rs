//! One scheduling cycle of a pod with devices: resolves its claims, and keeps the outcome for each node.

use std::collections::HashMap;
use std::sync::Arc;

use reconcile::informer::Key;
use serde_json::{Value, json};

use super::allocator::{Allocator, Failure, MAX_CLAIM_DEVICES};
use super::budget::Budget;
use super::claim::{Claim, results};
use super::demand::{Demand, Extended};
use super::{Devices, Status};
use crate::view::{Node, Pod};

/// The API's limit on `status.reservedFor`.
const MAX_CONSUMERS: usize = 256;
/// The API's limit on `firstAvailable`, and the score of a first choice.
const MAX_SUBREQUESTS: i64 = 8;

/// What the binding cycle has to write for a pod on one node.
#[derive(Debug)]
pub(crate) struct Reservation {
    pub(crate) claims: Vec<Reserved>,
    pub(crate) extended: Extended,
}

/// A claim of a [`Reservation`].
#[derive(Debug)]
pub(crate) struct Reserved {
    pub(crate) claim: Arc<Claim>,
    /// `None` if it is already allocated.
    pub(crate) new: Option<Value>,
}

/// Why a pod's claims rule out all nodes.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unusable {
    #[error("resource claims cannot be allocated: {0}")]
    Unavailable(String),
    #[error("could not find ResourceClaim \"{0}\"")]
    Missing(Key),
    #[error("resourceclaim {0:?} is being deleted")]
    Deleting(String),
    #[error("ResourceClaim {0} was not created for pod {1} (pod is not owner)")]
    NotOwned(Key, String),
    #[error("resourceclaim in use")]
    InUse,
    #[error("request {0}: device class {1} does not exist")]
    NoClass(String, String),
    #[error("request {0}: unsupported {1}")]
    Unsupported(String, &'static str),
    #[error("cannot schedule extended resource claim")]
    Leftover,
}

/// The state of one cycle. The cache does not change while it exists.
#[derive(Debug, Default)]
pub(crate) struct Attempt {
    /// An error that fails the cycle, even if other nodes are feasible.
    pub(crate) error: Option<Failure>,
    /// A claim that rules out a node, and that no other pod uses.
    pub(crate) obstacle: Option<Arc<Claim>>,
    allocator: Allocator,
    claims: Vec<Arc<Claim>>,
    /// The pod's extended resources that have a class, and its name.
    classes: Vec<(String, String)>,
    outcomes: HashMap<String, Result<Arc<Reservation>, Failure>>,
}

impl Devices {
    /// PreEnqueue: whether a pod waits for the cache, for a generated claim, or for another pod's allocation of a claim.
    pub(crate) fn is_gated(&self, pod: &str) -> bool {
        self.demands
            .get(pod)
            .is_some_and(|demand| match self.status {
                Status::Starting => true,
                Status::Unavailable(_) => false,
                Status::Synced => {
                    demand.is_incomplete
                        || demand.claims.iter().any(|(key, is_generated)| {
                            self.claim(key).map_or(*is_generated, |it| {
                                it.allocation().is_null() && self.in_flight.contains_key(key)
                            })
                        })
                }
            })
    }

    fn usable_claim(
        &self,
        pod: &Pod,
        key: &Key,
        is_generated: bool,
    ) -> Result<Arc<Claim>, Unusable> {
        let claim = self
            .claim(key)
            .ok_or_else(|| Unusable::Missing(key.clone()))?;
        if claim.is_deleting {
            return Err(Unusable::Deleting(key.name.clone()));
        }
        if is_generated && claim.owner != *pod.uid {
            return Err(Unusable::NotOwned(
                key.clone(),
                format!("{}/{}", pod.namespace(), pod.name),
            ));
        }
        if claim.other_consumers(&pod.uid) >= MAX_CONSUMERS {
            return Err(Unusable::InUse);
        }
        if claim.allocation().is_null() {
            for request in claim.requests.iter().flatten() {
                if let Some(field) = request.unsupported {
                    return Err(Unusable::Unsupported(request.name.clone(), field));
                }
                if !self.classes.contains_key(&request.class) {
                    return Err(Unusable::NoClass(
                        request.name.clone(),
                        request.class.clone(),
                    ));
                }
            }
        }
        Ok(claim.clone())
    }

    /// The claim for extended resources that an interrupted binding cycle of this pod has left.
    fn leftover(&self, pod: &Pod) -> Option<&Arc<Claim>> {
        let from = self.extended.range((pod.uid.to_string(), Key::default())..);
        let owned = from.take_while(|it| it.0 == *pod.uid);
        owned
            .filter_map(|it| self.claim(&it.1))
            .find(|it| it.key.namespace == pod.namespace() && !it.is_deleting)
    }
}

impl Attempt {
    pub(crate) fn new(budget: Budget) -> Self {
        Self {
            allocator: Allocator::new(budget),
            ..Self::default()
        }
    }

    /// PreFilter: resolves the pod's claims and classes.
    pub(crate) fn prepare(
        &mut self,
        devices: &Devices,
        pod: &Pod,
        demand: &Demand,
    ) -> Result<(), Unusable> {
        if let Status::Unavailable(cause) = &devices.status
            && pod.wants_devices
        {
            return Err(Unusable::Unavailable(cause.clone()));
        }
        if let Some(claim) = devices.leftover(pod) {
            self.obstacle = Some(claim.clone());
            return Err(Unusable::Leftover);
        }
        let claims = demand
            .claims
            .iter()
            .map(|(key, is_generated)| devices.usable_claim(pod, key, *is_generated));
        self.claims = claims.collect::<Result<_, _>>()?;
        let resources = demand.extended.keys();
        self.classes = resources
            .filter_map(|it| Some((it.clone(), devices.class_for(it)?.to_owned())))
            .collect();
        Ok(())
    }

    /// Whether [`Attempt::prepare`] found anything to filter by.
    pub(crate) fn has_claims(&self) -> bool {
        !self.claims.is_empty() || !self.classes.is_empty()
    }

    /// Filter. Preemption repeats it for a node, which costs nothing.
    pub(crate) fn filter(
        &mut self,
        devices: &Devices,
        pod: &Pod,
        demand: &Demand,
        node: &Node,
    ) -> Result<(), Failure> {
        if let Some(error) = &self.error {
            return Err(error.clone());
        }
        if !self.outcomes.contains_key(&node.name) {
            let outcome = self.plan(devices, pod, demand, node).map(Arc::new);
            if let Err(error @ Failure::Fatal(_)) = &outcome {
                self.error = Some(error.clone());
            }
            self.outcomes.insert(node.name.clone(), outcome);
        }
        self.outcomes[&node.name].clone().map(drop)
    }

    /// What the pod needs on a feasible node, if anything.
    pub(crate) fn reservation(&self, node: &str) -> Option<Arc<Reservation>> {
        self.outcomes
            .get(node)?
            .clone()
            .ok()
            .filter(|it| !it.claims.is_empty())
    }

    pub(crate) fn is_costly(&self) -> bool {
        self.allocator.budget.is_costly()
    }

    fn plan(
        &mut self,
        devices: &Devices,
        pod: &Pod,
        demand: &Demand,
        node: &Node,
    ) -> Result<Reservation, Failure> {
        let budget = &mut self.allocator.budget;
        budget.start_node();
        budget.spend(self.claims.len() + self.classes.len())?;
        let mut elsewhere = self
            .claims
            .iter()
            .filter(|it| !it.nodes.contains(node))
            .peekable();
        if elsewhere.peek().is_some() {
            let unused = elsewhere.find(|it| {
                it.other_consumers(&pod.uid) == 0 && !devices.in_flight.contains_key(&it.key)
            });
            self.obstacle = unused.cloned().or(self.obstacle.take());
            return Err(Failure::Elsewhere);
        }
        let (mut pending, allocated): (Vec<_>, Vec<_>) = self
            .claims
            .iter()
            .cloned()
            .partition(|it| it.allocation().is_null());
        let mut extended = Extended::default();
        for (resource, class) in &self.classes {
            // A device plugin takes precedence.
            if node.allocatable.get(resource) == 0 {
                let containers = &demand.extended[resource];
                budget.spend(containers.len().saturating_mul(containers.len() + 16))?;
                extended.add(resource, class, containers);
            }
        }
        // Not fatal, because a device plugin on another node may have that many.
        let requests = extended.requests.iter();
        let counts = requests.filter_map(|it| it["exactly"]["count"].as_u64());
        if counts.fold(0, u64::saturating_add) > MAX_CLAIM_DEVICES as u64 {
            return Err(Failure::NoDevices);
        }
        if !extended.requests.is_empty() {
            pending.push(Arc::new(Claim::read(&json!({
                "metadata": {"namespace": pod.namespace(), "name": "<extended-resources>"},
                "spec": {"devices": {"requests": extended.requests}},
            }))));
        }
        let allocations = self.allocator.allocate(devices, node, &pending)?;
        let old = allocated
            .into_iter()
            .map(|claim| Reserved { claim, new: None });
        let new = pending
            .into_iter()
            .zip(allocations)
            .map(|(claim, new)| Reserved {
                claim,
                new: Some(new),
            });
        Ok(Reservation {
            claims: old.chain(new).collect(),
            extended,
        })
    }
}

impl Reservation {
    /// Higher for earlier subrequests of prioritized lists.
    pub(crate) fn score(&self) -> i64 {
        let mut sum = 0;
        for reserved in &self.claims {
            let results = results(reserved.allocation());
            for alternatives in &reserved.claim.requests {
                let mut ranked = alternatives.iter().zip((1..=MAX_SUBREQUESTS).rev());
                let chosen = ranked.find(|(request, _)| {
                    request.name.contains('/')
                        && results.iter().any(|it| it["request"] == request.name)
                });
                sum += chosen.map_or(0, |(_, score)| score);
            }
        }
        sum
    }
}

impl Reserved {
    pub(crate) fn allocation(&self) -> &Value {
        self.new.as_ref().unwrap_or(self.claim.allocation())
    }
}
