//! Kubelet pod admission: checks node pressure, resources, node affinity, taints, host ports and sysctls again, because the scheduler
//! may have had stale information or been bypassed.
//!
//! Source of rules and texts: Kubernetes, `pkg/kubelet/lifecycle/predicate.go`.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{Node, Pod, Taint};
use reconcile::taints::is_tolerated;

use crate::base::pod::{PodExt, is_claimed, is_critical, is_static};
use crate::base::resources::{self, Class, List};
use crate::base::sysctls::Allowlist;
use crate::base::worker_state::Failure;
use crate::rules::evicted;

/// Decides whether to admit a pod, given the node's other pods, pressure `conditions` and allowed `sysctls`.
///
/// # Errors
///
/// The first reason to reject it.
pub(crate) fn admit(
    pod: &Pod,
    others: &[&Pod],
    node: Option<&Node>,
    allocatable: &List,
    conditions: &[&str],
    sysctls: &Allowlist,
) -> Result<(), Failure> {
    pressure(pod, conditions)?;
    sysctls.admit(pod)?;
    operating_system(pod)?;
    check_resources(pod, others, node, allocatable)?;
    if let Some(node) = node {
        check_node_affinity(pod, node)?;
        check_taints(pod, node)?;
    }
    ports(pod, others)
}

/// Under memory pressure alone, only BestEffort pods that do not tolerate it are rejected.
fn pressure(pod: &Pod, conditions: &[&str]) -> Result<(), Failure> {
    let is_admitted = match conditions {
        [] => true,
        ["MemoryPressure"] => {
            let taint = Taint {
                key: "node.kubernetes.io/memory-pressure".to_owned(),
                effect: "NoSchedule".to_owned(),
                ..Taint::default()
            };
            let tolerations = pod.spec().tolerations.as_deref().unwrap_or_default();
            resources::class(pod) != Class::BestEffort || is_tolerated(tolerations, &taint)
        }
        _ => false,
    };
    if is_admitted || is_critical(pod) {
        return Ok(());
    }
    let message = format!("The node had condition: [{}]. ", conditions.join(" "));
    Err(Failure::new(evicted::REASON, message))
}

fn operating_system(pod: &Pod) -> Result<(), Failure> {
    match &pod.spec().os {
        Some(os) if os.name != "linux" => Err(Failure::new(
            "PodOSNotSupported",
            "Failed to admit pod as the OS field doesn't match node OS",
        )),
        _ => Ok(()),
    }
}

fn check_resources(
    pod: &Pod,
    others: &[&Pod],
    node: Option<&Node>,
    allocatable: &List,
) -> Result<(), Failure> {
    let insufficient = |name: &str, requested: i64, used: i64, all: i64| {
        Failure::new(
            &format!("OutOf{name}"),
            format!(
                "Node didn't have enough resource: {name}, requested: {requested}, used: {used}, capacity: {all}"
            ),
        )
    };
    let count = i64::try_from(others.len()).unwrap_or(i64::MAX);
    let max_pods = resources::whole(Some(allocatable), "pods").unwrap_or(0);
    if count + 1 > max_pods {
        return Err(insufficient("pods", 1, count, max_pods));
    }
    for (name, requested) in resources::requests(pod) {
        if is_claimed(pod, &name) {
            continue;
        }
        let of = |list| match name.as_str() {
            "cpu" => resources::milli(list, &name),
            _ => resources::whole(list, &name),
        };
        let advertised = node.and_then(|node| node.status.as_ref()?.allocatable.as_ref());
        let all = match (resources::is_extended(&name), of(advertised)) {
            (false, _) => of(Some(allocatable)).unwrap_or(0),
            (true, Some(all)) => all,
            // It belongs to the cluster, not to a node.
            (true, None) => continue,
        };
        let others = others
            .iter()
            .filter(|other| !is_claimed(other, &name))
            .map(|other| resources::requests(other));
        let used = others
            .filter_map(|requests| requests.get(&name).copied())
            .sum();
        if requested + used > all {
            return Err(insufficient(&name, requested, used, all));
        }
    }
    Ok(())
}

fn check_node_affinity(pod: &Pod, node: &Node) -> Result<(), Failure> {
    if reconcile::node_affinity::allows(pod.spec(), node) {
        return Ok(());
    }
    Err(Failure::new(
        "NodeAffinity",
        "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector",
    ))
}

fn check_taints(pod: &Pod, node: &Node) -> Result<(), Failure> {
    let taints = node.spec.as_ref().and_then(|spec| spec.taints.as_deref());
    let mut taints = taints.unwrap_or_default().iter();
    let tolerations = pod.spec().tolerations.as_deref().unwrap_or_default();
    let evicts =
        taints.any(|taint| taint.effect == "NoExecute" && !is_tolerated(tolerations, taint));
    if !evicts || is_static(pod) {
        return Ok(());
    }
    Err(Failure::new(
        "TaintToleration",
        "Predicate TaintToleration failed: node(s) had untolerated taint(s)",
    ))
}

fn ports(pod: &Pod, others: &[&Pod]) -> Result<(), Failure> {
    let own = host_ports(pod);
    let used_ports = others.iter().flat_map(|other| host_ports(other));
    let clash = |one: &(String, String, i32), other: &(String, String, i32)| {
        let same_host = one.0 == other.0 || one.0 == "0.0.0.0" || other.0 == "0.0.0.0";
        same_host && one.1 == other.1 && one.2 == other.2
    };
    for other in used_ports {
        if own.iter().any(|one| clash(one, &other)) {
            return Err(Failure::new(
                "NodePorts",
                "Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports",
            ));
        }
    }
    Ok(())
}

fn host_ports(pod: &Pod) -> BTreeSet<(String, String, i32)> {
    let ports = pod
        .regulars()
        .flat_map(|member| member.container.ports.clone().unwrap_or_default());
    let or_default = |text: Option<String>, default: &str| {
        text.filter(|text| !text.is_empty())
            .unwrap_or_else(|| default.to_owned())
    };
    ports
        .filter_map(|port| {
            let number = port.host_port.filter(|port| *port > 0)?;
            let protocol = or_default(port.protocol, "TCP");
            Some((or_default(port.host_ip, "0.0.0.0"), protocol, number))
        })
        .collect()
}
