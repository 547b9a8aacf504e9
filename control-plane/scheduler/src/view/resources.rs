//! Resource amounts (node allocatable, pod requests) as integers.

use std::collections::BTreeMap;

use api::quantity::Quantity;

/// Exact quantities by resource name.
pub(crate) type Amounts = BTreeMap<String, Quantity>;

/// Resource amounts, each rounded up once. Sums wrap on overflow as in Kubernetes, so that an addition can always be
/// undone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Resources {
    /// Millicores.
    pub cpu: i64,
    /// Bytes of memory.
    pub memory: i64,
    /// Bytes of ephemeral storage.
    pub storage: i64,
    /// A node's allocatable pods.
    pub pods: i64,
    /// Huge pages and extended resources, by name.
    pub others: Vec<(Box<str>, i64)>,
}

impl Resources {
    /// Converts quantities, and skips resources that the scheduler does not count.
    #[must_use]
    pub fn of(amounts: &Amounts) -> Self {
        let mut counted = Self::default();
        for (name, amount) in amounts {
            match name.as_str() {
                "cpu" => counted.cpu = amount.milli_value(),
                "memory" => counted.memory = amount.value(),
                "ephemeral-storage" => counted.storage = amount.value(),
                "pods" => counted.pods = amount.value(),
                name if is_countable(name) => counted.others.push((name.into(), amount.value())),
                _ => {}
            }
        }
        counted
    }

    /// The amount of one resource.
    #[must_use]
    pub fn get(&self, name: &str) -> i64 {
        match name {
            "cpu" => self.cpu,
            "memory" => self.memory,
            "ephemeral-storage" => self.storage,
            "pods" => self.pods,
            _ => match self.find(name) {
                Ok(at) => self.others[at].1,
                Err(_) => 0,
            },
        }
    }

    /// Adds `more`, resource by resource.
    pub fn add(&mut self, more: &Self) {
        self.combine(more, i64::wrapping_add);
    }

    /// Subtracts `less`, resource by resource.
    pub fn take(&mut self, less: &Self) {
        self.combine(less, i64::wrapping_sub);
    }

    fn combine(&mut self, other: &Self, by: fn(i64, i64) -> i64) {
        self.cpu = by(self.cpu, other.cpu);
        self.memory = by(self.memory, other.memory);
        self.storage = by(self.storage, other.storage);
        self.pods = by(self.pods, other.pods);
        for (name, amount) in &other.others {
            match self.find(name) {
                Ok(at) => self.others[at].1 = by(self.others[at].1, *amount),
                Err(at) => self.others.insert(at, (name.clone(), by(0, *amount))),
            }
        }
    }

    fn find(&self, name: &str) -> Result<usize, usize> {
        self.others
            .binary_search_by(|(known, _)| (**known).cmp(name))
    }
}

/// Whether a resource beyond the four common ones is counted (upstream's `IsScalarResourceName`).
#[must_use]
pub(crate) fn is_countable(name: &str) -> bool {
    let is_extended = name.contains('/') && !name.starts_with("requests.");
    is_extended || name.starts_with("hugepages-") || name.starts_with("attachable-volumes-")
}
