//! Packs endpoints into EndpointSlices, so that a change to one pod rewrites as few slices as possible.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use foldhash::{HashMap, HashMapExt as _};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointPort, EndpointSlice};
use kube::{Client, ResourceExt};
use reconcile::Error;
use reconcile::informer::Key;
use reconcile::queue::Queue;

use crate::object::Object as _;
use crate::own_updates::OwnUpdates;
use crate::packed::Packed;
use crate::shared_informer::{Change, Grace, SharedInformer};

pub(crate) const SERVICE: &str = "kubernetes.io/service-name";
pub(crate) const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";
pub(crate) const HEADLESS: &str = "service.kubernetes.io/headless";
/// The most endpoints in one slice.
const MAX_ENDPOINTS: usize = 100;

/// Endpoints that have the same ports.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Wanted {
    pub(crate) ports: Vec<EndpointPort>,
    pub(crate) endpoints: Vec<Endpoint>,
}

/// The desired endpoints of one address type, to be packed into slices.
pub(crate) struct Packing<'a> {
    pub(crate) kind: &'a str,
    pub(crate) wanted: Vec<Wanted>,
    /// A slice with everything but ports and endpoints.
    pub(crate) template: EndpointSlice,
    /// Whether a placeholder slice is kept when there are no endpoints.
    pub(crate) keeps_empty: bool,
}

/// The EndpointSlices to create, update and delete.
#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub(crate) create: Vec<EndpointSlice>,
    pub(crate) update: Vec<EndpointSlice>,
    pub(crate) delete: Vec<Arc<EndpointSlice>>,
}

/// An existing slice, and its planned content.
struct ExistingSlice {
    slice: Arc<EndpointSlice>,
    endpoints: Vec<Endpoint>,
    has_changed: bool,
}

impl Packing<'_> {
    /// Changes as few of the existing slices as possible.
    pub(crate) fn plan(mut self, existing: &[Arc<EndpointSlice>]) -> Plan {
        let mut plan = Plan::default();
        let owners = self.template.owner_references();
        let (own, foreign): (Vec<_>, Vec<_>) = existing.iter().cloned().partition(|slice| {
            let same = |a: &&_, b: &_| uid(a) == uid(b);
            slice
                .owner_references()
                .iter()
                .any(|it| owners.iter().any(|own| same(&own, it)))
        });
        plan.delete = foreign;
        let mut rest = own;
        for wanted in std::mem::take(&mut self.wanted) {
            let ports = ports(&wanted.ports);
            let is_match = |slice: &Arc<EndpointSlice>| {
                self::ports(slice.ports.as_deref().unwrap_or_default()) == ports
            };
            let (same, others) = rest.into_iter().partition(is_match);
            rest = others;
            self.spread(wanted, same, &mut plan);
        }
        let is_empty = plan.create.is_empty() && existing.len() == plan.delete.len() + rest.len();
        if is_empty && self.keeps_empty {
            let is_placeholder = |slice: &Arc<EndpointSlice>| {
                endpoints(slice).is_empty() && slice.ports.as_ref().is_none_or(Vec::is_empty)
            };
            match rest.iter().position(is_placeholder) {
                Some(at) => {
                    let known = rest.remove(at);
                    plan.update.extend(self.changed(&known, Vec::new()));
                }
                None => plan.create.push(self.template.clone()),
            }
        }
        plan.delete.append(&mut rest);
        plan
    }

    fn spread(&self, wanted: Wanted, existing: Vec<Arc<EndpointSlice>>, plan: &mut Plan) {
        let positions = positions(&wanted.endpoints, &existing);
        let mut left: Vec<_> = wanted.endpoints.into_iter().map(Some).collect();
        let mut known: Vec<ExistingSlice> = existing
            .into_iter()
            .zip(positions)
            .map(|(slice, positions)| {
                let kept = positions.into_iter().filter_map(|at| left[at].take());
                let endpoints: Vec<_> = kept.collect();
                let has_changed = endpoints != self::endpoints(&slice);
                ExistingSlice {
                    slice,
                    endpoints,
                    has_changed,
                }
            })
            .collect();
        let left: Vec<_> = left.into_iter().flatten().collect();
        let mut left = left.into_iter();
        // Those that are written anyway are filled first, the fullest of them before the others.
        known.sort_by_key(|known| std::cmp::Reverse(known.endpoints.len()));
        for known in known
            .iter_mut()
            .filter(|it| it.has_changed && !it.endpoints.is_empty())
        {
            let space = MAX_ENDPOINTS.saturating_sub(known.endpoints.len());
            known.endpoints.extend(left.by_ref().take(space));
        }
        // An unchanged slice is updated only if all remaining endpoints fit into it.
        let count = left.len();
        let fits = |known: &&mut ExistingSlice| {
            !known.has_changed && known.endpoints.len() + count <= MAX_ENDPOINTS
        };
        if count > 0
            && let Some(known) = known.iter_mut().find(fits)
        {
            known.endpoints.extend(left.by_ref());
        }
        for known in known {
            if known.endpoints.is_empty() {
                plan.delete.push(known.slice);
            } else {
                plan.update
                    .extend(self.changed(&known.slice, known.endpoints));
            }
        }
        while left.len() > 0 {
            let mut slice = self.template.clone();
            slice.ports = Some(wanted.ports.clone());
            slice.endpoints = Some(left.by_ref().take(MAX_ENDPOINTS).collect());
            plan.create.push(slice);
        }
    }

    /// The slice with these endpoints and the desired labels; `None` if it is unchanged.
    fn changed(&self, slice: &EndpointSlice, endpoints: Vec<Endpoint>) -> Option<EndpointSlice> {
        let mut changed = EndpointSlice {
            address_type: slice.address_type.clone(),
            endpoints: Some(endpoints).filter(|all| !all.is_empty()),
            metadata: slice.metadata.clone(),
            ports: slice.ports.clone(),
        };
        changed
            .metadata
            .labels
            .clone_from(&self.template.metadata.labels);
        if let Some(annotations) = &self.template.metadata.annotations {
            changed.metadata.annotations = Some(annotations.clone()).filter(|all| !all.is_empty());
        }
        debug_assert_eq!(self.kind, slice.address_type);
        (changed != *slice).then_some(changed)
    }
}

/// The endpoints of a slice.
pub(crate) fn endpoints(slice: &EndpointSlice) -> &[Endpoint] {
    slice.endpoints.as_deref().unwrap_or_default()
}

fn uid(owner: &k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference) -> &str {
    &owner.uid
}

/// For each slice, where its endpoints are in `wanted`, if they still are. No position occurs twice.
fn positions(wanted: &[Endpoint], slices: &[Arc<EndpointSlice>]) -> Vec<Vec<usize>> {
    let mut unplaced = HashMap::<_, Vec<usize>>::with_capacity(wanted.len());
    for (position, endpoint) in wanted.iter().enumerate().rev() {
        unplaced
            .entry(identity(endpoint))
            .or_default()
            .push(position);
    }
    let mut place = |endpoint| unplaced.get_mut(&identity(endpoint))?.pop();
    slices
        .iter()
        .map(|slice| endpoints(slice).iter().filter_map(&mut place).collect())
        .collect()
}

/// The fields that identify an endpoint across updates.
fn identity(endpoint: &Endpoint) -> (Vec<&String>, Option<&String>, Option<&String>) {
    let mut addresses: Vec<_> = endpoint.addresses.iter().collect();
    addresses.sort();
    let target = endpoint
        .target_ref
        .as_ref()
        .and_then(|target| target.name.as_ref());
    (addresses, endpoint.hostname.as_ref(), target)
}

/// Ports in a canonical order, with defaults filled in.
fn ports(ports: &[EndpointPort]) -> Vec<(String, i32, String, String)> {
    let mut all: Vec<_> = ports
        .iter()
        .map(|port| {
            (
                port.name.clone().unwrap_or_default(),
                port.port.unwrap_or_default(),
                port.protocol.clone().unwrap_or_else(|| "TCP".to_owned()),
                port.app_protocol.clone().unwrap_or_default(),
            )
        })
        .collect();
    all.sort();
    all
}

impl Plan {
    /// Appends another plan.
    pub(crate) fn extend(&mut self, other: Self) {
        self.create.extend(other.create);
        self.update.extend(other.update);
        self.delete.extend(other.delete);
    }

    /// Applies the plan, creations first, so that no endpoint is missing in between. `requeue` is that of
    /// [`OwnUpdates::replace`].
    pub(crate) async fn apply(
        self,
        client: &Client,
        informer: &SharedInformer<Packed<EndpointSlice>>,
        updates: &OwnUpdates,
        requeue: impl Fn(),
    ) -> Result<(), Error> {
        for slice in &self.create {
            informer.create(client, slice).await?;
        }
        for slice in &self.update {
            updates.replace(client, informer, slice, &requeue).await?;
        }
        for slice in &self.delete {
            match informer.delete_any_form(client, &**slice, Grace::Own).await {
                Err(error) if !error.is_not_found() => return Err(error),
                Ok(()) | Err(_) => {}
            }
        }
        Ok(())
    }
}

/// The slices of a Service that this manager owns, except those that are being deleted.
pub(crate) fn existing(
    slices: &SharedInformer<Packed<EndpointSlice>>,
    service: &Key,
    manager: &str,
) -> Result<Vec<Arc<EndpointSlice>>, Error> {
    let labels = [(SERVICE, service.name.as_str()), (MANAGED_BY, manager)];
    let mut found = slices.labeled(&service.namespace, labels);
    found.retain(|slice| !slice.metadata().is_deleting);
    found
        .iter()
        .map(|slice| slice.unpack().map(Arc::new))
        .collect()
}

/// A listener that enqueues the Services of the slices that are managed by `manager`.
pub(crate) fn enqueue_services(
    queue: Arc<Queue<Key>>,
    updates: Arc<OwnUpdates>,
    manager: &'static str,
) -> impl Fn(&Change<Packed<EndpointSlice>>) {
    move |change| {
        let old = change.old.as_ref().and_then(|it| service(it, manager));
        let new = change.new.as_ref().and_then(|it| service(it, manager));
        if old != new || !updates.covers(change) {
            old.into_iter().chain(new).for_each(|key| queue.add(key));
        }
    }
}

fn service(slice: &Packed<EndpointSlice>, manager: &str) -> Option<Key> {
    let labels = slice.metadata().labels;
    let is_own = labels.get(MANAGED_BY).is_some_and(|found| found == manager);
    let name = labels.get(SERVICE).filter(|_| is_own)?;
    Some(Key {
        namespace: slice.metadata().namespace.to_owned(),
        name: name.clone(),
    })
}
