//! Partitions an owner's dependents by whether their ownerReferences match its identity or only its UID.

use std::collections::HashSet;

use super::Node;
use crate::garbage::identity::Identity;

/// The dependents whose reference matches `identity`, and those whose reference matches only its UID. A dependent with
/// two references may be in both.
pub(super) fn partition<'a>(
    dependents: impl Iterator<Item = &'a Node>,
    identity: &Identity,
) -> (Vec<&'a Node>, Vec<&'a Node>) {
    let (mut matching, mut others) = (Vec::new(), Vec::new());
    for dependent in dependents {
        let elsewhere =
            !identity.namespace.is_empty() && identity.namespace != dependent.identity.namespace;
        if elsewhere {
            others.push(dependent);
            continue;
        }
        let owners = dependent.owners.to(&identity.uid);
        if owners.iter().any(|owner| owner.names(identity)) {
            matching.push(dependent);
        }
        if owners.iter().any(|owner| !owner.names(identity)) {
            others.push(dependent);
        }
    }
    (matching, others)
}

/// Another identity under which an absent owner may exist: the next in order after the absent one, or else the first,
/// so that all are tried in turn.
pub(super) fn alternate(dependents: &[&Node], absent: &Identity) -> Option<Identity> {
    let of_cluster = absent.namespace.is_empty();
    let mut known = HashSet::from([absent.clone()]);
    let mut first: Option<Identity> = None;
    let mut following: Option<Identity> = None;
    for dependent in dependents {
        let namespace = &dependent.identity.namespace;
        for owner in dependent.owners.to(&absent.uid) {
            if owner.names(absent) && (of_cluster || absent.namespace == *namespace) {
                continue;
            }
            let mut identity = owner.within(namespace);
            let same_kind =
                identity.api_version == absent.api_version && identity.kind == absent.kind;
            if of_cluster && same_kind {
                identity.namespace.clear();
            }
            if !known.insert(identity.clone()) {
                continue;
            }
            let precedes = |than: &Option<Identity>| {
                than.as_ref()
                    .is_none_or(|than| identity.order() < than.order())
            };
            if absent.order() < identity.order() && precedes(&following) {
                following = Some(identity.clone());
            }
            if precedes(&first) {
                first = Some(identity);
            }
        }
    }
    following.or(first)
}
