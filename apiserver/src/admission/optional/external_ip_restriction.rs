//! `ExternalIPRestriction` admission plugin, which Kubernetes does not have: a new entry in a Service's `externalIPs`
//! takes a permission, since the Service then gets what any pod or node sends to that address. So does a new port there.

use std::collections::HashSet;

use api::unstructured::{items, text};
use serde_json::Value;

use crate::admission::plugin::{Lookup, Plugin};
use crate::admission::request::{Operation, PermissionCheck, Request};
use crate::fault::Result;

pub(in crate::admission) const NAME: &str = "ExternalIPRestriction";

#[derive(Clone, Copy, Debug)]
pub(in crate::admission) struct ExternalIpRestriction;

impl Plugin for ExternalIpRestriction {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        _: &dyn Lookup,
    ) -> Result<()> {
        let Some(service) = object.filter(|_| request.is_main_resource("", "services")) else {
            return Ok(());
        };
        let has_new_port = !ports(service).is_subset(&ports(request.previous()));
        let old = items(&request.previous()["spec"]["externalIPs"])
            .iter()
            .filter(|_| !has_new_port);
        let old: HashSet<&str> = old.map(text).collect();
        let may_use = |address: &str| {
            (request.may)(&PermissionCheck {
                verb: "use",
                group: "pintle.io",
                version: "*",
                resource: "externalips",
                // No role in a namespace gives it: the address is the whole cluster's.
                namespace: "",
                name: address,
            })
        };
        let mut addresses = items(&service["spec"]["externalIPs"]).iter().map(text);
        let Some(refused) = addresses.find(|it| !old.contains(it) && !may_use(it)) else {
            return Ok(());
        };
        let why = format!(
            "the external IP {refused} would get the whole cluster's traffic to that address, so {NAME} requires a \
             ClusterRoleBinding that allows the verb \"use\" on \"externalips\" in the API group \"pintle.io\""
        );
        Err(request.forbidden(object, why))
    }
}

fn ports(service: &Value) -> HashSet<(Option<u64>, &str)> {
    let ports = items(&service["spec"]["ports"]).iter();
    ports
        .map(|it| (it["port"].as_u64(), text(&it["protocol"])))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::admission::fixture::{Cluster, request_for};

    #[test]
    fn an_address_that_an_administrator_has_given_stays_on_its_ports() {
        let service = |ports: &[u16]| {
            let ports = Vec::from_iter(ports.iter().map(|it| json!({"port": it})));
            json!({"spec": {"externalIPs": ["192.0.2.1"], "ports": ports}})
        };
        let may_change_to = |ports: &[u16]| {
            let request = request_for(Operation::Update, "", "services", "Service");
            let request = request.over(service(&[8080, 8081]));
            request
                .validate(&ExternalIpRestriction, &service(ports), &Cluster::default())
                .is_ok()
        };
        assert!(may_change_to(&[8081]));
        assert!(!may_change_to(&[8081, 80]));
    }
}
