//! gVisor: one sandbox, with a kernel and a network stack of its own, runs all containers of a pod. runsc silently
//! ignores the settings that it lacks, so they are refused here.

use std::path::Path;

use proto::cri::{ContainerConfig, MountPropagation, NamespaceMode, PodSandboxConfig};
use serde_json::{Value, json};

use super::config::{ROOT, VERSION};
use crate::plan::{self, mounts::namespaces};
use crate::spec::CgroupDir;

/// Where the sandbox's first process finds the [pause program](crate::pause_program).
pub(crate) const PAUSE: &str = "pause";

/// The capabilities that every version of runsc accepts: those before `CAP_PERFMON`.
pub(super) const CAPABILITIES: u64 = (1 << 38) - 1;

/// A setting that gVisor would not enforce.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unsupported {
    #[error("gVisor does not support {0}")]
    Setting(&'static str),
    #[error(
        "gVisor enforces limits only for a whole pod: set a {0} limit on the pod or on all of its containers, init \
         containers included"
    )]
    Limit(&'static str),
}

pub(crate) fn check_pod(pod: &PodSandboxConfig) -> Result<(), Unsupported> {
    let options = namespaces(pod);
    let has_sysctls = pod
        .linux
        .as_ref()
        .is_some_and(|linux| !linux.sysctls.is_empty());
    refuse([
        ("hostPID", options.pid() == NamespaceMode::Node),
        ("hostIPC", options.ipc() == NamespaceMode::Node),
        ("sysctls", has_sysctls),
    ])
}

/// `pod` is the pod's cgroup, and `apparmor` the container's profile.
pub(crate) fn check_container(
    config: &ContainerConfig,
    apparmor: Option<&str>,
    pod: &[CgroupDir],
) -> Result<(), Unsupported> {
    let security = plan::security(config);
    let is_shared = |mount: &proto::cri::Mount| {
        mount.propagation() == MountPropagation::PropagationBidirectional
    };
    // gVisor's own `/proc` and `/sys` show nothing of the host.
    let is_emulated = |path: &String| {
        ["/proc", "/sys"]
            .iter()
            .any(|top| Path::new(path).starts_with(top))
    };
    let mut hidden = security.masked_paths.iter().chain(&security.readonly_paths);
    let pid = security
        .namespace_options
        .as_ref()
        .map(|options| options.pid());
    refuse([
        ("hostPID", pid == Some(NamespaceMode::Node)),
        ("AppArmor profiles", apparmor.is_some()),
        ("host devices", !config.devices.is_empty()),
        (
            "Bidirectional mount propagation",
            config.mounts.iter().any(is_shared),
        ),
        (
            "masked or read-only paths outside /proc and /sys",
            !hidden.all(is_emulated),
        ),
    ])?;
    let resources = config
        .linux
        .as_ref()
        .and_then(|linux| linux.resources.as_ref());
    resources.map_or(Ok(()), |resources| check_limits(resources, pod))
}

/// A container's limits count only as a part of those of `pod`, the pod's cgroup.
pub(crate) fn check_limits(
    resources: &proto::cri::LinuxContainerResources,
    pod: &[CgroupDir],
) -> Result<(), Unsupported> {
    use crate::cgroup::usage;
    if resources.memory_limit_in_bytes > 0 && usage::read(pod).memory_max.is_none() {
        return Err(Unsupported::Limit("memory"));
    }
    if resources.cpu_quota > 0 && !usage::has_cpu_quota(pod) {
        return Err(Unsupported::Limit("CPU"));
    }
    Ok(())
}

/// The configuration of the container that starts a sandbox. Its network stack takes over the interfaces and addresses
/// of the namespace `network`.
pub(crate) fn sandbox(id: &str, bundle: &Path, hostname: &str, network: Option<&str>) -> Value {
    let mut namespaces =
        Vec::from(["mount", "pid", "ipc", "uts"].map(|kind| json!({"type": kind})));
    namespaces.extend(network.map(|path| json!({"type": "network", "path": path})));
    json!({
        "ociVersion": VERSION,
        "root": {"path": bundle.join(ROOT), "readonly": true},
        "process": {
            "user": {"uid": 65_535, "gid": 65_535},
            "args": [format!("/{PAUSE}")],
            "cwd": "/",
            "capabilities": {},
            "noNewPrivileges": true,
        },
        "hostname": hostname,
        "annotations": annotations("sandbox", id),
        "linux": {"namespaces": namespaces},
    })
}

/// The annotations by which runsc knows the containers of a pod.
pub(super) fn annotations(kind: &str, sandbox: &str) -> Value {
    json!({"io.kubernetes.cri.container-type": kind, "io.kubernetes.cri.sandbox-id": sandbox})
}

fn refuse<const N: usize>(settings: [(&'static str, bool); N]) -> Result<(), Unsupported> {
    let used = settings.into_iter().find(|(_, is_used)| *is_used);
    used.map_or(Ok(()), |(name, _)| Err(Unsupported::Setting(name)))
}
