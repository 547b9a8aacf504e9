//! The NodeResourcesFit ([`Fit`]) and NodeResourcesBalancedAllocation ([`Balanced`]) plugins. A node must have the
//! pod's requests free; by default less allocated nodes score higher, as do those with even CPU and memory use.

use std::borrow::Cow;

use super::{Check, MAX_SCORE, Plugin, Scope, Unschedulable};
use crate::cluster_event::ClusterEvent;
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::resources::is_countable;
use crate::view::{Node, Pod, Resources};

/// A resource by which nodes are ranked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ranked {
    /// The resource name, such as `cpu`.
    pub(crate) name: String,
    /// The resource's weight in the score.
    pub(crate) weight: i64,
}

impl Ranked {
    /// Upstream's default: CPU and memory alike.
    pub(super) fn defaults() -> Vec<Self> {
        let ranked = |name: &str| Self {
            name: name.to_owned(),
            weight: 1,
        };
        vec![ranked("cpu"), ranked("memory")]
    }
}

/// The `scoringStrategy` of NodeResourcesFit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Strategy {
    /// Prefers nodes with more free resources.
    #[default]
    LeastAllocated,
    /// Prefers nodes with fewer free resources (bin packing).
    MostAllocated,
    /// A piecewise linear function through points of utilization in percent and score (0 to [`MAX_SCORE`]).
    RequestedToCapacityRatio(Vec<(i64, i64)>),
}

/// NodeResourcesFit: rejects nodes with insufficient resources, and scores the others by allocation.
#[derive(Clone, Debug)]
pub(crate) struct Fit {
    /// The scoring strategy.
    pub(crate) strategy: Strategy,
    /// The resources that are scored, with their weights.
    pub(crate) ranked: Vec<Ranked>,
    /// `ignoredResources`: extended resources that the filter skips.
    pub(crate) ignored: Vec<String>,
    /// `ignoredResourceGroups`: name prefixes, up to the slash, of extended resources that the filter skips.
    pub(crate) ignored_groups: Vec<String>,
}

impl Default for Fit {
    fn default() -> Self {
        Self {
            strategy: Strategy::default(),
            ranked: Ranked::defaults(),
            ignored: Vec::new(),
            ignored_groups: Vec::new(),
        }
    }
}

impl Plugin for Fit {
    fn name(&self) -> &'static str {
        "NodeResourcesFit"
    }

    fn prepare<'a>(
        &'a self,
        pod: &'a Pod,
        world: &'a Snapshot,
    ) -> Result<Scope<'a>, Unschedulable> {
        Ok(Scope::each(ResourcesFilter {
            of: self,
            pod,
            world,
        }))
    }

    fn score(&self, pod: &Pod, _: &Snapshot, hosts: &[&NodeInfo]) -> Option<Vec<i64>> {
        let requested: Vec<(&Ranked, i64)> = requested(&self.ranked, &pod.requests.expected);
        let score = |host: &&NodeInfo| {
            let mut sum = Weighted::default();
            for (ranked, requested) in &requested {
                let capacity = host.node.allocatable.get(&ranked.name);
                if capacity == 0 {
                    continue;
                }
                let used = match ranked.name.as_str() {
                    "cpu" => host.load.0,
                    "memory" => host.load.1,
                    name => host.requested.get(name),
                };
                let wanted = used.wrapping_add(*requested);
                sum.add(self.strategy.score(wanted, capacity), ranked.weight);
            }
            match self.strategy {
                Strategy::RequestedToCapacityRatio(_) => sum.rounded(),
                Strategy::LeastAllocated | Strategy::MostAllocated => sum.mean(),
            }
        };
        Some(hosts.iter().map(score).collect())
    }

    fn helps(&self, pod: &Pod, event: &ClusterEvent<'_>, world: &Snapshot) -> bool {
        let fits_if_empty = |node: &Node| {
            self.insufficient(pod, world, node, &Resources::default(), 0)
                .is_empty()
        };
        match event {
            ClusterEvent::NodeAdded(node) => fits_if_empty(node),
            ClusterEvent::NodeChanged(old, new) => {
                // An extended resource that a device plugin withdraws may fall to a DeviceClass.
                fits_if_empty(new) && (has_more(pod, old, new) || !fits_if_empty(old))
            }
            ClusterEvent::PodGone(_) => true,
            ClusterEvent::PodChanged(old, new) => takes_less(pod, old, new),
            ClusterEvent::Itself(old, new) => takes_less(old, old, new),
            _ => false,
        }
    }
}

/// Whether a node's allocatable has grown for a resource that the pod requests.
fn has_more(pod: &Pod, old: &Node, new: &Node) -> bool {
    let (old, new, requested) = (&old.allocatable, &new.allocatable, &pod.requests.total);
    let mut names = names(requested).filter(|name| requested.get(name) > 0);
    new.pods > old.pods || names.any(|name| new.get(name) > old.get(name))
}

/// Whether another pod's request has shrunk for a resource that `pod` requests.
fn takes_less(pod: &Pod, old: &Pod, new: &Pod) -> bool {
    let requested = &pod.requests.total;
    let mut names = names(requested).filter(|name| requested.get(name) > 0);
    names.any(|name| new.requests.total.get(name) < old.requests.total.get(name))
}

fn names(resources: &Resources) -> impl Iterator<Item = &str> {
    let others = resources.others.iter().map(|(name, _)| &**name);
    ["cpu", "memory", "ephemeral-storage"]
        .into_iter()
        .chain(others)
}

/// The pod's request of each scored resource, without the extended resources that it does not request.
fn requested<'a>(ranked: &'a [Ranked], of: &Resources) -> Vec<(&'a Ranked, i64)> {
    let amounts = ranked.iter().map(|ranked| (ranked, of.get(&ranked.name)));
    amounts
        .filter(|(ranked, amount)| *amount != 0 || !is_countable(&ranked.name))
        .collect()
}

#[derive(Clone, Copy)]
struct ResourcesFilter<'a> {
    of: &'a Fit,
    pod: &'a Pod,
    world: &'a Snapshot,
}

impl<'a> Check<'a> for ResourcesFilter<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        let insufficient = self.of.insufficient(
            self.pod,
            self.world,
            &host.node,
            &host.requested,
            host.pods.len(),
        );
        if insufficient.is_empty() {
            return Ok(());
        }
        Err(Unschedulable {
            is_final: insufficient.iter().any(|(_, is_final)| *is_final),
            reasons: insufficient.into_iter().map(|(reason, _)| reason).collect(),
        })
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(*self)
    }
}

impl Fit {
    /// The insufficient resources of a node, and whether they would also be insufficient if it were empty.
    fn insufficient(
        &self,
        pod: &Pod,
        world: &Snapshot,
        node: &Node,
        taken: &Resources,
        pods: usize,
    ) -> Vec<(Cow<'static, str>, bool)> {
        let (requested, all) = (&pod.requests.total, &node.allocatable);
        let mut insufficient = Vec::new();
        if i64::try_from(pods).unwrap_or(i64::MAX) >= all.pods {
            insufficient.push(("Too many pods".into(), false));
        }
        let common = [
            ("Insufficient cpu", requested.cpu, taken.cpu, all.cpu),
            (
                "Insufficient memory",
                requested.memory,
                taken.memory,
                all.memory,
            ),
            (
                "Insufficient ephemeral-storage",
                requested.storage,
                taken.storage,
                all.storage,
            ),
        ];
        for (reason, requested, taken, all) in common {
            if requested > 0 && requested > all.wrapping_sub(taken) {
                insufficient.push((reason.into(), requested > all));
            }
        }
        for (name, requested) in &requested.others {
            let all = all.get(name);
            if *requested > 0
                && !self.ignores(name)
                && *requested > all.wrapping_sub(taken.get(name))
                && (all > 0 || !world.devices.provides(&pod.uid, name))
            {
                insufficient.push((format!("Insufficient {name}").into(), *requested > all));
            }
        }
        insufficient
    }

    fn ignores(&self, name: &str) -> bool {
        let group = name.split('/').next().unwrap_or_default();
        let is_native = !name.contains('/') || name.contains("kubernetes.io/");
        !is_native
            && (self.ignored.iter().any(|ignored| ignored == name)
                || self.ignored_groups.iter().any(|ignored| ignored == group))
    }
}

impl Strategy {
    /// The score for this utilization.
    fn score(&self, used: i64, capacity: i64) -> i64 {
        let exceeds = used > capacity;
        match self {
            Self::LeastAllocated if exceeds => 0,
            Self::LeastAllocated => (capacity - used).wrapping_mul(MAX_SCORE) / capacity,
            Self::MostAllocated if exceeds => MAX_SCORE,
            Self::MostAllocated => used.wrapping_mul(MAX_SCORE) / capacity,
            Self::RequestedToCapacityRatio(points) if exceeds => line(points, 100),
            Self::RequestedToCapacityRatio(points) => {
                line(points, used.wrapping_mul(100) / capacity)
            }
        }
    }
}

/// The value of a piecewise linear function, which is constant beyond its first and last point.
pub(super) fn line(points: &[(i64, i64)], at: i64) -> i64 {
    let next = points.iter().position(|(x, _)| at <= *x);
    match next {
        None => points.last().map_or(0, |(_, height)| *height),
        Some(0) => points[0].1,
        Some(next) => {
            let ((from, low), (to, high)) = (points[next - 1], points[next]);
            low + (high - low) * (at - from) / (to - from)
        }
    }
}

/// A weighted mean of scores.
#[derive(Default)]
struct Weighted {
    sum: i64,
    weights: i64,
    /// The sum of the weights of non-zero scores.
    weights_of_some: i64,
}

impl Weighted {
    fn add(&mut self, score: i64, weight: i64) {
        self.sum += score * weight;
        self.weights += weight;
        if score > 0 {
            self.weights_of_some += weight;
        }
    }

    fn mean(&self) -> i64 {
        self.sum.checked_div(self.weights).unwrap_or(0)
    }

    /// Halves are rounded up.
    fn rounded(&self) -> i64 {
        let (sum, weights) = (self.sum, self.weights_of_some);
        (2 * sum + weights).checked_div(2 * weights).unwrap_or(0)
    }
}

/// Ranks nodes by how evenly their resources are used, with the pod and compared to before.
#[derive(Clone, Debug)]
pub(super) struct Balanced {
    /// The resources whose utilization is compared.
    pub(super) ranked: Vec<Ranked>,
}

impl Default for Balanced {
    fn default() -> Self {
        Self {
            ranked: Ranked::defaults(),
        }
    }
}

impl Plugin for Balanced {
    fn name(&self) -> &'static str {
        "NodeResourcesBalancedAllocation"
    }

    fn score(&self, pod: &Pod, _: &Snapshot, hosts: &[&NodeInfo]) -> Option<Vec<i64>> {
        let requested = requested(&self.ranked, &pod.requests.total);
        if requested.iter().all(|(_, requested)| *requested == 0) {
            return None;
        }
        let balance = |host: &NodeInfo, with_pod: bool| {
            let fractions = requested.iter().filter_map(|(ranked, requested)| {
                let all = host.node.allocatable.get(&ranked.name);
                let used = host.requested.get(&ranked.name);
                let used = if with_pod {
                    used.wrapping_add(*requested)
                } else {
                    used
                };
                (all != 0).then(|| fraction(used, all))
            });
            balance(fractions)
        };
        let score = |host: &&NodeInfo| {
            let change = balance(host, true) - balance(host, false);
            MAX_SCORE / 2 + (MAX_SCORE / 2 + change) / 2
        };
        Some(hosts.iter().map(score).collect())
    }
}

#[expect(clippy::cast_precision_loss, reason = "upstream's arithmetic")]
fn fraction(used: i64, all: i64) -> f64 {
    (used as f64 / all as f64).min(1.0)
}

/// [`MAX_SCORE`] if all fractions are equal, and less the higher their standard deviation.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    reason = "upstream's arithmetic"
)]
fn balance(fractions: impl Iterator<Item = f64> + Clone) -> i64 {
    let count = fractions.clone().count();
    let mut first_two = fractions.clone();
    let deviation = match (count, first_two.next(), first_two.next()) {
        (2, Some(a), Some(b)) => ((a - b) / 2.0).abs(),
        (3.., ..) => {
            let mean = fractions.clone().sum::<f64>() / count as f64;
            let squares = fractions.fold(0.0, |sum, fraction| {
                sum + (fraction - mean) * (fraction - mean)
            });
            (squares / count as f64).sqrt()
        }
        _ => 0.0,
    };
    ((1.0 - deviation) * MAX_SCORE as f64) as i64
}
