//! The Node and Lease objects of a hollow node: name, address, capacity and conditions.

use std::net::Ipv4Addr;

use api::version::GIT_VERSION;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::flags::Flags;

/// The name of a node.
pub(crate) fn name(flags: &Flags, number: u32) -> String {
    format!("{}-{number}", flags.name_prefix)
}

/// The address of a node.
pub(crate) fn address(flags: &Flags, number: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(flags.node_ip.to_bits().wrapping_add(number))
}

/// A node as it registers.
pub(crate) fn node(flags: &Flags, number: u32) -> Value {
    let name = name(flags, number);
    let mut labels = json!({
        "kubernetes.io/hostname": name,
        "kubernetes.io/os": "linux",
        "kubernetes.io/arch": "amd64",
        "beta.kubernetes.io/os": "linux",
        "beta.kubernetes.io/arch": "amd64",
        "hollow-node": "true",
    });
    if flags.zones > 0 {
        let zone = format!("zone-{}", number % flags.zones);
        labels["topology.kubernetes.io/zone"] = zone.into();
        labels["topology.kubernetes.io/region"] = "region".into();
    }
    let resources = json!({
        "cpu": flags.cpu,
        "memory": flags.memory,
        "ephemeral-storage": "100Gi",
        "pods": flags.pods.to_string(),
    });
    json!({
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": labels},
        "status": {
            "capacity": resources,
            "allocatable": resources,
            "addresses": [
                {"type": "InternalIP", "address": address(flags, number)},
                {"type": "Hostname", "address": name},
            ],
            "conditions": conditions(),
            "nodeInfo": {
                "architecture": "amd64",
                "operatingSystem": "linux",
                "osImage": "hollow",
                "kernelVersion": "0",
                "containerRuntimeVersion": "hollow://1",
                "kubeletVersion": GIT_VERSION,
                "kubeProxyVersion": "",
                "machineID": name,
                "systemUUID": name,
                "bootID": name,
            },
        },
    })
}

/// The conditions of a healthy node.
pub(crate) fn conditions() -> Value {
    let now = now();
    let condition = |kind: &str, status: &str, reason: &str, message: &str| {
        json!({"type": kind, "status": status, "reason": reason, "message": message,
               "lastHeartbeatTime": now, "lastTransitionTime": now})
    };
    json!([
        condition(
            "MemoryPressure",
            "False",
            "KubeletHasSufficientMemory",
            "kubelet has sufficient memory available"
        ),
        condition(
            "DiskPressure",
            "False",
            "KubeletHasNoDiskPressure",
            "kubelet has no disk pressure"
        ),
        condition(
            "PIDPressure",
            "False",
            "KubeletHasSufficientPID",
            "kubelet has sufficient PID available"
        ),
        condition(
            "Ready",
            "True",
            "KubeletReady",
            "kubelet is posting ready status"
        ),
    ])
}

/// The node's heartbeat Lease; `owner` is the Node's UID.
pub(crate) fn lease(name: &str, owner: &str) -> Value {
    json!({
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {
            "name": name,
            "namespace": "kube-node-lease",
            "ownerReferences": [{"apiVersion": "v1", "kind": "Node", "name": name, "uid": owner}],
        },
        "spec": {
            "holderIdentity": name,
            "leaseDurationSeconds": reconcile::heartbeat::LEASE_DURATION.as_secs(),
            "renewTime": micro_now(),
        },
    })
}

/// The current time as a `metav1.Time`, in whole seconds.
pub(crate) fn now() -> String {
    Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// The current time as a `metav1.MicroTime`, for Leases.
pub(crate) fn micro_now() -> String {
    Timestamp::now()
        .strftime("%Y-%m-%dT%H:%M:%S%.6fZ")
        .to_string()
}
