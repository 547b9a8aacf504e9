//! `ExternalIPRestriction` admission plugin, which Kubernetes does not have: a new entry in a Service's `externalIPs`
//! takes a permission, since the Service then gets what any pod or node sends to that address.

use std::collections::HashSet;

use serde_json::Value;

use crate::admission::plugin::{Lookup, Plugin};
use crate::admission::request::{Operation, PermissionCheck, Request};
use crate::admission::unstructured::{items, text};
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
        let old: HashSet<&str> = items(&request.previous()["spec"]["externalIPs"])
            .map(text)
            .collect();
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
        let mut addresses = items(&service["spec"]["externalIPs"]).map(text);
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
