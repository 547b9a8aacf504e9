//! The annotations with which a container can be stopped without its pod's spec.

use std::collections::HashMap;

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::base::pod::{Kind, Member, PodExt as _};
use crate::host::action;

/// The pod's termination grace period.
pub(crate) const GRACE: &str = "io.kubernetes.pod.terminationGracePeriod";
/// The container's `preStop` hook as JSON, with a port's number in place of its name.
pub(crate) const PRE_STOP: &str = "io.kubernetes.container.preStopHandler";
/// A sidecar's position among the init containers.
pub(crate) const SIDECAR: &str = "pintle.io/sidecar";

/// Adds the container's hook and its place in the order of stops.
pub(crate) fn annotate(pod: &Pod, member: &Member<'_>, all: &mut HashMap<String, String>) {
    let lifecycle = member.container.lifecycle.as_ref();
    if let Some(mut handler) = lifecycle.and_then(|it| it.pre_stop.clone()) {
        if let Some(get) = &mut handler.http_get
            && let Some(port) = action::port(&get.port, member)
        {
            get.port = IntOrString::Int(port.into());
        }
        let json = serde_json::to_string(&handler).expect("a handler is plain data");
        all.insert(PRE_STOP.to_owned(), json);
    }
    let is_this = |it: Member<'_>| it.container.name == member.container.name;
    if member.kind == Kind::Sidecar
        && let Some(position) = pod.inits().position(is_this)
    {
        all.insert(SIDECAR.to_owned(), position.to_string());
    }
}
