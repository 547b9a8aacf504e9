//! Records the owners of contested hosts in the IngressClass.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::build::Outcome;
use crate::install::SHARED_HOSTS;
use crate::objects::ingress_class::HOST_OWNERS;

/// So many fit into an object's annotations.
const MAX_HOSTS: usize = 400;

/// The merge patch for the class, if it is out of date. One of an earlier release also gets the hosts that namespaces
/// share at this moment, so that those keep working.
pub(crate) fn patch(outcome: &Outcome) -> Option<Value> {
    let (class, hosts, mut annotations) = (outcome.own_class.as_ref()?, &outcome.hosts, Map::new());
    let mut contested: Vec<&str> = hosts.contested.iter().map(String::as_str).collect();
    if class.shared_hosts.is_none() {
        let shared = if contested.len() > MAX_HOSTS {
            "*".to_owned()
        } else {
            contested.join(",")
        };
        annotations.insert(SHARED_HOSTS.to_owned(), shared.into());
    }
    contested.sort_by_key(|it| !class.host_owners.contains_key(*it));
    let owners = contested
        .into_iter()
        .take(MAX_HOSTS)
        .map(|it| (it.to_owned(), hosts.owners[it].clone()));
    let owners: BTreeMap<String, String> = owners.collect();
    if owners != class.host_owners {
        let pairs: Vec<_> = owners
            .iter()
            .map(|(host, namespace)| format!("{host}={namespace}"))
            .collect();
        annotations.insert(
            HOST_OWNERS.to_owned(),
            (!pairs.is_empty()).then(|| pairs.join(",")).into(),
        );
    }
    (!annotations.is_empty()).then(|| json!({"metadata": {"resourceVersion": class.resource_version, "annotations": annotations}}))
}
