//! Accessors for Pod objects: identity, phase, and iteration over init, regular and ephemeral containers.

use std::borrow::Cow;

use k8s_openapi::api::core::v1::{Container, EphemeralContainer, Pod, PodSpec, PodStatus};

/// The annotation with a pod's source.
pub(crate) const CONFIG_SOURCE: &str = "kubernetes.io/config.source";
/// The lowest priority of system-critical pods.
const SYSTEM_CRITICAL_PRIORITY: i32 = 2_000_000_000;

/// The type of a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An init container: it runs to completion before the next one starts.
    Init,
    /// A sidecar: an init container with `restartPolicy: Always`, which keeps running beside the regular ones.
    Sidecar,
    /// A container of `spec.containers`.
    Regular,
    /// An ephemeral container, added for debugging and never restarted.
    Ephemeral,
}

/// A container of a pod, of any type.
#[derive(Clone, Debug)]
pub struct Member<'a> {
    /// The container's role in the pod.
    pub kind: Kind,
    /// Its spec.
    pub container: Cow<'a, Container>,
    /// An ephemeral container's `targetContainerName`.
    pub target: Option<&'a str>,
}

impl Member<'_> {
    /// The container's `fieldPath` in events.
    #[must_use]
    pub fn field_path(&self) -> String {
        let list = match self.kind {
            Kind::Init | Kind::Sidecar => "initContainers",
            Kind::Regular => "containers",
            Kind::Ephemeral => "ephemeralContainers",
        };
        format!("spec.{list}{{{}}}", self.container.name)
    }
}

/// Convenience accessors for pods.
pub trait PodExt {
    /// The pod's UID.
    fn uid(&self) -> &str;
    /// The pod's namespace.
    fn namespace(&self) -> &str;
    /// The pod's name.
    fn name(&self) -> &str;
    /// Its spec; every pod from the API server has one.
    fn spec(&self) -> &PodSpec;
    /// The pod's status.
    fn status(&self) -> &PodStatus;
    /// `name_namespace(uid)`, as Kubernetes names pods in messages.
    fn full_name(&self) -> String;
    /// Its `metadata.generation`.
    fn generation(&self) -> Option<i64>;
    /// Whether it has a deletion timestamp.
    fn is_deleting(&self) -> bool;
    /// Whether its phase is `Succeeded` or `Failed`.
    fn is_terminal(&self) -> bool;
    /// Whether it has `hostNetwork`.
    fn is_host_network(&self) -> bool;
    /// Its init containers and sidecars, in order.
    fn inits(&self) -> impl DoubleEndedIterator<Item = Member<'_>> + ExactSizeIterator;
    /// Its regular containers.
    fn regulars(&self) -> impl DoubleEndedIterator<Item = Member<'_>>;
    /// Its ephemeral containers.
    fn ephemerals(&self) -> impl DoubleEndedIterator<Item = Member<'_>>;
    /// All init, regular and ephemeral containers.
    fn members(&self) -> impl Iterator<Item = Member<'_>> {
        self.inits().chain(self.regulars()).chain(self.ephemerals())
    }
    /// The container with this name.
    fn member(&self, name: &str) -> Option<Member<'_>> {
        self.members().find(|member| member.container.name == name)
    }
}

impl PodExt for Pod {
    fn uid(&self) -> &str {
        self.metadata.uid.as_deref().unwrap_or_default()
    }

    fn namespace(&self) -> &str {
        self.metadata.namespace.as_deref().unwrap_or_default()
    }

    fn name(&self) -> &str {
        self.metadata.name.as_deref().unwrap_or_default()
    }

    fn spec(&self) -> &PodSpec {
        static NONE: std::sync::LazyLock<PodSpec> = std::sync::LazyLock::new(PodSpec::default);
        self.spec.as_ref().unwrap_or(&NONE)
    }

    fn status(&self) -> &PodStatus {
        static NONE: std::sync::LazyLock<PodStatus> = std::sync::LazyLock::new(PodStatus::default);
        self.status.as_ref().unwrap_or(&NONE)
    }

    fn full_name(&self) -> String {
        format!("{}_{}({})", self.name(), self.namespace(), self.uid())
    }

    fn generation(&self) -> Option<i64> {
        self.metadata.generation
    }

    fn is_deleting(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }

    fn is_terminal(&self) -> bool {
        is_terminal_phase(self.status().phase.as_deref())
    }

    fn is_host_network(&self) -> bool {
        self.spec().host_network == Some(true)
    }

    fn inits(&self) -> impl DoubleEndedIterator<Item = Member<'_>> + ExactSizeIterator {
        let all = self.spec().init_containers.as_deref().unwrap_or_default();
        all.iter().map(|container| Member {
            kind: if container.restart_policy.as_deref() == Some("Always") {
                Kind::Sidecar
            } else {
                Kind::Init
            },
            container: Cow::Borrowed(container),
            target: None,
        })
    }

    fn regulars(&self) -> impl DoubleEndedIterator<Item = Member<'_>> {
        self.spec().containers.iter().map(|container| Member {
            kind: Kind::Regular,
            container: Cow::Borrowed(container),
            target: None,
        })
    }

    fn ephemerals(&self) -> impl DoubleEndedIterator<Item = Member<'_>> {
        let all = self.spec().ephemeral_containers.as_deref();
        all.unwrap_or_default().iter().map(|container| Member {
            kind: Kind::Ephemeral,
            container: Cow::Owned(as_container(container)),
            target: container
                .target_container_name
                .as_deref()
                .filter(|target| !target.is_empty()),
        })
    }
}

/// Whether a phase is `Succeeded` or `Failed`.
#[must_use]
pub(crate) fn is_terminal_phase(phase: Option<&str>) -> bool {
    matches!(phase, Some("Succeeded" | "Failed"))
}

/// Whether a pod is a static pod.
#[must_use]
pub(crate) fn is_static(pod: &Pod) -> bool {
    let annotations = pod.metadata.annotations.as_ref();
    annotations.is_some_and(|all| all.get(CONFIG_SOURCE).is_some_and(|source| source != "api"))
}

/// Whether a pod is critical, and so exempt from eviction.
pub(crate) fn is_critical(pod: &Pod) -> bool {
    is_static(pod)
        || pod
            .spec()
            .priority
            .is_some_and(|priority| priority >= SYSTEM_CRITICAL_PRIORITY)
}

/// Whether the scheduler has satisfied an extended resource of the pod with a ResourceClaim. It does so only on nodes
/// where no device plugin offers the resource.
pub(crate) fn is_claimed(pod: &Pod, resource: &str) -> bool {
    let status = pod.status().extended_resource_claim_status.as_ref();
    status.is_some_and(|it| {
        it.request_mappings
            .iter()
            .any(|it| it.resource_name == resource)
    })
}

/// Converts an ephemeral container to a `Container`, whose fields it shares.
fn as_container(container: &EphemeralContainer) -> Container {
    let EphemeralContainer {
        args,
        command,
        env,
        env_from,
        image,
        image_pull_policy,
        lifecycle,
        liveness_probe,
        name,
        ports,
        readiness_probe,
        resize_policy,
        resources,
        restart_policy,
        restart_policy_rules,
        security_context,
        startup_probe,
        stdin,
        stdin_once,
        target_container_name: _,
        termination_message_path,
        termination_message_policy,
        tty,
        volume_devices,
        volume_mounts,
        working_dir,
    } = container.clone();
    Container {
        args,
        command,
        env,
        env_from,
        image,
        image_pull_policy,
        lifecycle,
        liveness_probe,
        name,
        ports,
        readiness_probe,
        resize_policy,
        resources,
        restart_policy,
        restart_policy_rules,
        security_context,
        startup_probe,
        stdin,
        stdin_once,
        termination_message_path,
        termination_message_policy,
        tty,
        volume_devices,
        volume_mounts,
        working_dir,
    }
}

/// A pod for tests.
#[cfg(test)]
pub(crate) fn with_spec(spec: serde_json::Value) -> Pod {
    serde_json::from_value(serde_json::json!({
        "metadata": { "name": "web", "namespace": "default", "uid": "1234" },
        "spec": spec,
    }))
    .expect("the spec is valid")
}
