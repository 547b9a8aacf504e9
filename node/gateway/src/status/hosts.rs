//! Records the owners of contested hosts in the IngressClass.

use std::collections::BTreeMap;

use nginxcompat::permissions::HOST_OWNERS;
use serde_json::{Value, json};

use crate::build::Outcome;

/// So many fit into an object's annotations.
const MAX_HOSTS: usize = 400;

/// The merge patch for the class, if it is out of date.
pub(crate) fn patch(outcome: &Outcome) -> Option<Value> {
    let (class, hosts) = (outcome.own_class.as_ref()?, &outcome.hosts);
    let mut contested: Vec<&str> = hosts.contested.iter().map(String::as_str).collect();
    contested.sort_by_key(|it| !class.host_owners.contains_key(*it));
    let owners = contested
        .into_iter()
        .take(MAX_HOSTS)
        .map(|it| (it.to_owned(), hosts.owners[it].clone()));
    let owners: BTreeMap<String, String> = owners.collect();
    if owners == class.host_owners {
        return None;
    }
    let pairs = owners
        .iter()
        .map(|(host, namespace)| format!("{host}={namespace}"));
    let text = (!owners.is_empty()).then(|| Vec::from_iter(pairs).join(","));
    Some(
        json!({"metadata": {"resourceVersion": class.resource_version, "annotations": {HOST_OWNERS: text}}}),
    )
}
