//! Admission check for `--allow-privileged=false`: rejects privileged containers in pods and pod templates.
//!
//! Kubernetes checks this during validation, so the errors are field errors and the plugin runs before all other
//! validating ones. Unlike there, an update that leaves the pod spec as it is passes: otherwise the finalizers of
//! a privileged pod that predates the flag could never be removed.

use api::status::field::{Error, Path};
use api::unstructured::{is_true, items};
use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use crate::fault::{Result, Status};
use crate::object;

/// The plugin that `--allow-privileged=false` adds.
#[derive(Clone, Copy, Debug)]
pub(super) struct DenyPrivileged;

impl Plugin for DenyPrivileged {
    fn name(&self) -> &'static str {
        "DenyPrivileged"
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
        let (Some(object), Some(path)) = (object, pod_spec_path(request)) else {
            return Ok(());
        };
        let [spec, old] = [object, request.previous()]
            .map(|root| path.split('.').fold(root, |value, key| &value[key]));
        if spec == old {
            return Ok(());
        }
        let path = Path::new(path);
        let is_host_process =
            |of: &Value| is_true(&of["securityContext"]["windowsOptions"]["hostProcess"]);
        let mut has_host_process = is_host_process(spec);
        let mut errors = Vec::new();
        for list in ["containers", "initContainers", "ephemeralContainers"] {
            for (at, container) in items(&spec[list]).iter().enumerate() {
                has_host_process |= is_host_process(container);
                if is_true(&container["securityContext"]["privileged"]) {
                    errors.push(Error::forbidden(
                        &path
                            .child(list)
                            .index(at)
                            .child("securityContext.privileged"),
                        "disallowed by cluster policy",
                    ));
                }
            }
        }
        if has_host_process {
            errors.push(Error::forbidden(
                &path,
                "hostProcess containers are disallowed by cluster policy",
            ));
        }
        if errors.is_empty() {
            return Ok(());
        }
        Err(Status::invalid(
            request.group,
            request.kind,
            object::name(object),
            &errors,
        ))
    }
}

fn pod_spec_path(request: &Request<'_>) -> Option<&'static str> {
    match (request.group, request.kind) {
        ("", "Pod") => Some("spec"),
        ("", "PodTemplate") => Some("template.spec"),
        ("", "ReplicationController")
        | ("apps", "Deployment" | "ReplicaSet" | "StatefulSet" | "DaemonSet")
        | ("batch", "Job") => Some("spec.template.spec"),
        ("batch", "CronJob") => Some("spec.jobTemplate.spec.template.spec"),
        _ => None,
    }
}
