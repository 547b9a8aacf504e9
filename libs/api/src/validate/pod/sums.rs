//! What the containers of a pod ask for together: those that run at the same time add up, of those that run one
//! after the other the greatest counts (component-helpers' `resource`).

use std::collections::BTreeMap;

use serde_json::Value;

use super::init::is_sidecar;
use crate::quantity::Quantity;
use crate::validate::amounts::amount;
use crate::validate::tree::{items, map};

/// Amounts by the names of their resources.
pub(super) type Amounts<'a> = BTreeMap<&'a str, Quantity>;

fn add<'a>(sums: &mut Amounts<'a>, list: &Amounts<'a>) {
    for (name, amount) in list {
        match sums.get_mut(name) {
            Some(sum) => sum.add(amount),
            None => {
                sums.insert(name, amount.clone());
            }
        }
    }
}

fn most<'a>(greatest: &mut Amounts<'a>, list: Amounts<'a>) {
    for (name, amount) in list {
        if greatest.get(name).is_none_or(|known| amount > *known) {
            greatest.insert(name, amount);
        }
    }
}

/// The sums of `requests` or of `limits`.
pub(super) fn of<'a>(spec: &'a Value, field: &str) -> Amounts<'a> {
    let own = |container: &'a Value| -> Amounts<'a> {
        let list = map(&container["resources"][field]);
        list.map(|(name, value)| (&**name, amount(value))).collect()
    };
    let (mut sums, mut beside, mut first) = (Amounts::new(), Amounts::new(), Amounts::new());
    for container in items(&spec["containers"]) {
        add(&mut sums, &own(container));
    }
    for container in items(&spec["initContainers"]) {
        let mut now = own(container);
        if is_sidecar(container) {
            add(&mut sums, &now);
            add(&mut beside, &now);
            now.clone_from(&beside);
        } else {
            add(&mut now, &beside);
        }
        most(&mut first, now);
    }
    most(&mut sums, first);
    sums
}
