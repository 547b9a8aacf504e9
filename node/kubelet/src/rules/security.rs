//! Translates pod and container security contexts to CRI.
//!
//! Source of the rules: Kubernetes, `pkg/securitycontext`, `pkg/kubelet/kuberuntime/security_context.go`.

pub(crate) mod propagation;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::sync::LazyLock;

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::core::v1::{
    AppArmorProfile, PodSecurityContext, SELinuxOptions, SeccompProfile, SecurityContext,
};
use proto::cri;
use proto::cri::security_profile::ProfileType;

use crate::base::pod::{Member, PodExt};
use crate::base::worker_state::Failure;

/// The default masked paths.
const MASKED: [&str; 12] = [
    "/proc/asound",
    "/proc/acpi",
    "/proc/interrupts",
    "/proc/kcore",
    "/proc/keys",
    "/proc/latency_stats",
    "/proc/timer_list",
    "/proc/timer_stats",
    "/proc/sched_debug",
    "/proc/scsi",
    "/sys/firmware",
    "/sys/devices/virtual/powercap",
];
/// Masked too: these counters reveal the load of other containers.
static THERMAL: LazyLock<Vec<String>> =
    LazyLock::new(|| thermal_counters(Path::new("/sys/devices/system/cpu")));
/// The default read-only paths.
const READ_ONLY: [&str; 5] = [
    "/proc/bus",
    "/proc/fs",
    "/proc/irq",
    "/proc/sys",
    "/proc/sysrq-trigger",
];

/// The namespace options of a sandbox or container. `target` is the container whose PID namespace it joins.
#[must_use]
pub(crate) fn namespaces(pod: &Pod, target: Option<&str>) -> cri::NamespaceOption {
    let spec = pod.spec();
    let shared = |host: Option<bool>| match host {
        Some(true) => cri::NamespaceMode::Node,
        _ => cri::NamespaceMode::Pod,
    };
    let processes = match target {
        Some(_) => cri::NamespaceMode::Target,
        None if spec.host_pid == Some(true) => cri::NamespaceMode::Node,
        None if spec.share_process_namespace == Some(true) => cri::NamespaceMode::Pod,
        None => cri::NamespaceMode::Container,
    };
    cri::NamespaceOption {
        network: shared(spec.host_network).into(),
        pid: processes.into(),
        ipc: shared(spec.host_ipc).into(),
        target_id: target.unwrap_or_default().to_owned(),
        userns_options: None,
    }
}

/// The security context of a pod's sandbox.
#[must_use]
pub(crate) fn of_sandbox(pod: &Pod) -> cri::LinuxSandboxSecurityContext {
    let context = pod.spec().security_context.clone().unwrap_or_default();
    let is_privileged = pod.members().any(|member| {
        let own = member.container.security_context.as_ref();
        own.is_some_and(|own| own.privileged == Some(true))
    });
    cri::LinuxSandboxSecurityContext {
        namespace_options: Some(namespaces(pod, None)),
        selinux_options: context.se_linux_options.as_ref().map(selinux),
        run_as_user: context.run_as_user.map(number),
        run_as_group: (context.run_as_user).and_then(|_| context.run_as_group.map(number)),
        supplemental_groups: groups(&context),
        supplemental_groups_policy: policy(&context).into(),
        privileged: is_privileged,
        // The sandbox runs no user code.
        seccomp: Some(profile(ProfileType::RuntimeDefault)),
        ..cri::LinuxSandboxSecurityContext::default()
    }
}

/// An image's default user: a UID or a name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ImageUser {
    /// The UID, if the user is numeric.
    pub uid: Option<i64>,
    /// The name otherwise; empty for root.
    pub name: String,
}

/// Builds a container's CRI security context. Without a seccomp profile, `filtered` selects `RuntimeDefault`;
/// privileged containers are not filtered.
#[must_use]
pub(crate) fn of_container(
    pod: &Pod,
    member: &Member<'_>,
    image: &ImageUser,
    target: Option<&str>,
    filtered: bool,
) -> cri::LinuxContainerSecurityContext {
    let context = pod.spec().security_context.clone().unwrap_or_default();
    let own = member
        .container
        .security_context
        .clone()
        .unwrap_or_default();
    let user = own.run_as_user.or(context.run_as_user);
    let named = user.is_none() && image.uid.is_none();
    let is_privileged = own.privileged == Some(true);
    let unmasked = is_privileged || own.proc_mount.as_deref() == Some("Unmasked");
    let thermal = THERMAL.iter().map(String::as_str);
    let masked: Vec<&str> = MASKED.into_iter().chain(thermal).collect();
    let paths = |paths: &[&str]| {
        let applicable = paths.iter().filter(|_| !unmasked);
        applicable.map(|path| (*path).to_owned()).collect()
    };
    let seccomp = own.seccomp_profile.as_ref();
    let seccomp = seccomp.or(context.seccomp_profile.as_ref());
    let default_profile = match filtered && !is_privileged {
        true => ProfileType::RuntimeDefault,
        false => ProfileType::Unconfined,
    };
    let apparmor = own.app_armor_profile.clone();
    let apparmor = apparmor
        .or_else(|| annotated_apparmor(pod, &member.container.name))
        .or_else(|| context.app_armor_profile.clone());
    let capabilities = own.capabilities.clone().unwrap_or_default();
    cri::LinuxContainerSecurityContext {
        capabilities: Some(cri::Capability {
            add_capabilities: capabilities.add.unwrap_or_default(),
            drop_capabilities: capabilities.drop.unwrap_or_default(),
            add_ambient_capabilities: Vec::new(),
        }),
        privileged: is_privileged,
        namespace_options: Some(namespaces(pod, target)),
        selinux_options: (own.se_linux_options.as_ref())
            .or(context.se_linux_options.as_ref())
            .map(selinux),
        run_as_user: user.or(image.uid).map(number),
        run_as_group: own.run_as_group.or(context.run_as_group).map(number),
        run_as_username: if named {
            image.name.clone()
        } else {
            String::new()
        },
        readonly_rootfs: own.read_only_root_filesystem == Some(true),
        supplemental_groups: groups(&context),
        supplemental_groups_policy: policy(&context).into(),
        no_new_privs: own.allow_privilege_escalation == Some(false),
        masked_paths: paths(&masked),
        readonly_paths: paths(&READ_ONLY),
        seccomp: Some(seccomp.map_or_else(|| profile(default_profile), seccomp_profile)),
        apparmor: apparmor.as_ref().map(apparmor_profile),
        ..cri::LinuxContainerSecurityContext::default()
    }
}

/// Enforces `runAsNonRoot`.
///
/// # Errors
///
/// With Kubernetes' reason and message, if the container may run as root.
pub(crate) fn check_user(pod: &Pod, member: &Member<'_>, image: &ImageUser) -> Result<(), Failure> {
    let context = pod.spec().security_context.clone().unwrap_or_default();
    let own = member
        .container
        .security_context
        .clone()
        .unwrap_or_default();
    if own.run_as_non_root.or(context.run_as_non_root) != Some(true) {
        return Ok(());
    }
    let location = format!(
        "(pod: {:?}, container: {})",
        pod.full_name(),
        member.container.name
    );
    let message = match (own.run_as_user.or(context.run_as_user), image.uid) {
        (Some(0), _) => format!("container's runAsUser breaks non-root policy {location}"),
        // A runtime may truncate such a number to 0, or take it as "leave unchanged".
        (Some(uid), _) | (None, Some(uid)) if !(0..=i64::from(i32::MAX)).contains(&uid) => format!(
            "container has runAsNonRoot and an invalid user ID ({uid}), which must be between 1 and {} {location}",
            i32::MAX
        ),
        (Some(_), _) => return Ok(()),
        (None, None) if !image.name.is_empty() => format!(
            "container has runAsNonRoot and image has non-numeric user ({}), cannot verify user is non-root {location}",
            image.name
        ),
        (None, Some(0) | None) => {
            format!("container has runAsNonRoot and image will run as root {location}")
        }
        (None, Some(_)) => return Ok(()),
    };
    Err(Failure::new("CreateContainerConfigError", message))
}

fn groups(context: &PodSecurityContext) -> Vec<i64> {
    let listed = context.supplemental_groups.iter().flatten().copied();
    context.fs_group.into_iter().chain(listed).collect()
}

fn policy(context: &PodSecurityContext) -> cri::SupplementalGroupsPolicy {
    match context.supplemental_groups_policy.as_deref() {
        Some("Strict") => cri::SupplementalGroupsPolicy::Strict,
        _ => cri::SupplementalGroupsPolicy::Merge,
    }
}

fn number(value: i64) -> cri::Int64Value {
    cri::Int64Value { value }
}

fn selinux(options: &SELinuxOptions) -> cri::SeLinuxOption {
    cri::SeLinuxOption {
        user: options.user.clone().unwrap_or_default(),
        role: options.role.clone().unwrap_or_default(),
        r#type: options.type_.clone().unwrap_or_default(),
        level: options.level.clone().unwrap_or_default(),
    }
}

fn profile(kind: ProfileType) -> cri::SecurityProfile {
    cri::SecurityProfile {
        profile_type: kind.into(),
        localhost_ref: String::new(),
    }
}

/// The directory of `Localhost` seccomp profiles.
const PROFILES: &str = "/var/lib/kubelet/seccomp";

fn seccomp_profile(own: &SeccompProfile) -> cri::SecurityProfile {
    match own.type_.as_str() {
        "Unconfined" => profile(ProfileType::Unconfined),
        "Localhost" => {
            let name = own.localhost_profile.as_deref().unwrap_or_default();
            cri::SecurityProfile {
                localhost_ref: format!("{PROFILES}/{name}"),
                ..profile(ProfileType::Localhost)
            }
        }
        // Also for a misspelt type, which no API server has refused in a static pod.
        _ => profile(ProfileType::RuntimeDefault),
    }
}

/// The profile in the deprecated annotation. The API server copies it to the field, but not for static pods.
fn annotated_apparmor(pod: &Pod, container: &str) -> Option<AppArmorProfile> {
    let key = format!("container.apparmor.security.beta.kubernetes.io/{container}");
    let (kind, name) = match pod.metadata.annotations.as_ref()?.get(&key)?.as_str() {
        "" | "runtime/default" => ("RuntimeDefault", None),
        "unconfined" => ("Unconfined", None),
        other => ("Localhost", Some(other.trim_start_matches("localhost/"))),
    };
    Some(AppArmorProfile {
        type_: kind.to_owned(),
        localhost_profile: name.map(str::to_owned),
    })
}

fn apparmor_profile(own: &AppArmorProfile) -> cri::SecurityProfile {
    match own.type_.as_str() {
        "Unconfined" => profile(ProfileType::Unconfined),
        "Localhost" => cri::SecurityProfile {
            localhost_ref: own.localhost_profile.clone().unwrap_or_default(),
            ..profile(ProfileType::Localhost)
        },
        // Also for a misspelt type, which no API server has refused in a static pod.
        _ => profile(ProfileType::RuntimeDefault),
    }
}

/// The effective `runAsUser` of a container with the security context `own`.
#[must_use]
pub(crate) fn user_of(pod: &Pod, own: Option<&SecurityContext>) -> Option<i64> {
    let context = pod.spec().security_context.as_ref();
    own.and_then(|own| own.run_as_user)
        .or_else(|| context.and_then(|context| context.run_as_user))
}

/// The `thermal_throttle` directory of each CPU that has one.
fn thermal_counters(cpus: &Path) -> Vec<String> {
    let cpus = std::fs::read_dir(cpus).into_iter().flatten().flatten();
    let counters = cpus.map(|cpu| cpu.path().join("thermal_throttle"));
    let counters = counters.filter(|path| path.exists());
    counters.map(|path| path.display().to_string()).collect()
}
