//! Metrics storage: the last two samples of each node and container, from which the CPU usage rate is computed.

use std::collections::BTreeMap;

use crate::usage::sample::{Point, Sample};

/// A container's minimum age, in milliseconds, for its start to serve as the first point.
const MIN_START_AGE: i64 = 10_000;
/// The age, in milliseconds, from which its start is too old for that.
const MAX_START_AGE: i64 = 60_000;

/// The last point, and one before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Pair {
    last: Point,
    before: Option<Point>,
}

/// The usage within a window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Used {
    /// The end of the window, in milliseconds since 1970.
    pub(crate) at: i64,
    /// Its length, in milliseconds.
    pub(crate) window: i64,
    /// CPU usage, in nanocores.
    pub(crate) cpu: i64,
    /// Memory at the end, in bytes.
    pub(crate) memory: i64,
}

/// The last two points of every node and container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Storage {
    /// The points of nodes, by name.
    nodes: BTreeMap<String, Pair>,
    /// By namespace and name, then by the names of containers.
    pods: BTreeMap<(String, String), BTreeMap<String, Pair>>,
}

impl Pair {
    /// Adds a point to the known pair.
    fn new(known: Option<&Self>, last: Point) -> Self {
        let known = known.filter(|known| last.since <= known.last.at);
        let age = last.at - last.since;
        let before = match known {
            Some(known) if known.last.at < last.at => Some(known.last),
            // The kubelet has no newer sample.
            Some(known) => known.before.filter(|before| before.at < last.at),
            None if last.since > 0 && (MIN_START_AGE..MAX_START_AGE).contains(&age) => {
                Some(Point {
                    at: last.since,
                    cpu: 0,
                    ..last
                })
            }
            None => None,
        };
        Self { last, before }
    }

    /// The usage between both points; `None` if there is only one, or a restart lies between them.
    pub(crate) fn used(&self) -> Option<Used> {
        let before = self.before?;
        let window = self.last.at - before.at;
        let cpu = self.last.cpu.checked_sub(before.cpu)?;
        let cpu = u128::from(cpu) * 1000 / u128::try_from(window).ok().filter(|it| *it > 0)?;
        Some(Used {
            at: self.last.at,
            window,
            cpu: i64::try_from(cpu).unwrap_or(i64::MAX),
            memory: i64::try_from(self.last.memory).unwrap_or(i64::MAX),
        })
    }
}

impl Storage {
    /// The state after these samples, by node name. Nodes and pods that they lack are dropped.
    pub(crate) fn next(&self, samples: Vec<(String, Sample)>) -> Self {
        let mut next = Self::default();
        for (node, sample) in samples {
            for (pod, containers) in sample.pods {
                let known = self.pods.get(&pod);
                let pair = |(name, point): (String, Point)| {
                    let known = known.and_then(|known| known.get(&name));
                    let pair = Pair::new(known, point);
                    (name, pair)
                };
                let containers = containers.into_iter().map(pair).collect();
                next.pods.insert(pod, containers);
            }
            if let Some(point) = sample.node {
                let pair = Pair::new(self.nodes.get(&node), point);
                next.nodes.insert(node, pair);
            }
        }
        next
    }

    /// The usage of a node.
    pub(crate) fn node(&self, name: &str) -> Option<Used> {
        self.nodes.get(name)?.used()
    }

    /// The usage of a pod's containers by name; `None` unless all are known.
    pub(crate) fn pod(&self, namespace: &str, name: &str) -> Option<Vec<(&str, Used)>> {
        let containers = self.pods.get(&(namespace.to_owned(), name.to_owned()))?;
        let used = containers.iter();
        used.map(|(name, pair)| Some((name.as_str(), pair.used()?)))
            .collect()
    }
}
