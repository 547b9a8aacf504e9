//! Topology domains: interns node label values as integers, so that comparing zones compares numbers.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::RwLock;

use super::NodeInfo;
use crate::view::Labels;

/// No value: the node does not have the label, or there is no node.
const NONE: u32 = u32::MAX;
/// Unused domain IDs are kept until there are this many more IDs than nodes.
const SPARE: usize = 1024;
/// Pods choose the labels. Beyond this many, the columns are built again as they are needed.
const COLUMNS_MAX: usize = 256;

/// The topology domain of each node for one label.
#[derive(Clone, Debug, Default)]
pub(crate) struct Column {
    by_slot: Vec<u32>,
    numbers: HashMap<String, u32>,
}

impl Column {
    /// The domain ID of the node in a slot, if it has the label.
    #[must_use]
    pub(crate) fn value(&self, slot: usize) -> Option<usize> {
        let number = self.by_slot.get(slot).copied().unwrap_or(NONE);
        (number != NONE).then_some(number as usize)
    }

    /// The domain ID of a label value, if a node has or had it.
    #[must_use]
    pub(crate) fn domain(&self, value: &str) -> Option<usize> {
        self.numbers.get(value).map(|number| *number as usize)
    }

    /// An exclusive upper bound of the domain IDs.
    #[must_use]
    pub(crate) fn bound(&self) -> usize {
        self.numbers.len()
    }

    fn set(&mut self, slot: usize, value: Option<&String>) {
        if slot >= self.by_slot.len() {
            self.by_slot.resize(slot + 1, NONE);
        }
        let number = value.map(|value| match self.numbers.get(value) {
            Some(number) => *number,
            None => {
                let number = u32::try_from(self.numbers.len()).unwrap_or(NONE);
                self.numbers.insert(value.clone(), number);
                number
            }
        });
        self.by_slot[slot] = number.unwrap_or(NONE);
    }
}

/// The columns that have been used so far, by label.
#[derive(Debug, Default)]
pub(super) struct Columns(RwLock<HashMap<String, Arc<Column>>>);

impl Columns {
    /// The column of a label, which is built on first use.
    pub(super) fn get<'a, H: Iterator<Item = &'a NodeInfo>>(
        &self,
        label: &str,
        slots: usize,
        hosts: impl FnOnce() -> H,
    ) -> Arc<Column> {
        if let Some(known) = self.0.read().get(label) {
            return known.clone();
        }
        let mut column = Column {
            by_slot: vec![NONE; slots],
            numbers: HashMap::new(),
        };
        for host in hosts() {
            column.set(host.slot, host.node.labels.get(label));
        }
        let column = Arc::new(column);
        let mut columns = self.0.write();
        if columns.len() == COLUMNS_MAX {
            columns.clear();
        }
        columns.insert(label.to_owned(), column.clone());
        column
    }

    /// Updates a slot after its node was relabeled or deleted.
    pub(super) fn set(&mut self, slot: usize, labels: Option<&Labels>) {
        let columns = self.0.get_mut();
        columns.retain(|_, column| column.numbers.len() <= column.by_slot.len() + SPARE);
        for (label, column) in columns {
            Arc::make_mut(column).set(slot, labels.and_then(|labels| labels.get(label)));
        }
    }
}
