//! The flags and `KubeletConfiguration` fields that have no effect.

use std::collections::BTreeMap;

use api::quantity::Quantity;
use unenforced::{Rule, Warnings, accepted, no_effect};

use crate::base::config::Config;

/// The warnings for fields that [`super::File`] does not read. Any other gets a generic warning.
#[rustfmt::skip]
pub(super) const FIELDS: &[Rule] = &[
    // The HTTPS server.
    no_effect("authentication.webhook.enabled", "bearer tokens are always checked by a TokenReview").unless("true"),
    no_effect("authentication.webhook.cacheTTL", "TokenReviews are cached for 2m").unless("2m0s"),
    no_effect("authorization.mode", "every request is checked by a SubjectAccessReview").unless("Webhook"),
    no_effect("authorization.webhook.cacheAuthorizedTTL", "an approval is cached for 5m").unless("5m0s"),
    no_effect("authorization.webhook.cacheUnauthorizedTTL", "a denial is cached for 30s").unless("30s"),
    no_effect("readOnlyPort", "there is no unauthenticated port").unless("0"),
    no_effect("healthzBindAddress", "the health port listens on 127.0.0.1").unless("127.0.0.1"),
    no_effect("enableProfilingHandler enableDebugFlagsHandler enableContentionProfiling enableSystemLogQuery", "this handler is not served").unless("false"),
    // Isolation and resources.
    no_effect("cgroupDriver", "cgroups are managed through cgroupfs").unless("cgroupfs"),
    no_effect("kubeletCgroups systemCgroups kubeReservedCgroup systemReservedCgroup qosReserved", ONLY_PODS).unless("none"),
    no_effect("enforceNodeAllocatable", ONLY_PODS).unless("pods"),
    no_effect("cpuManagerPolicy cpuManagerPolicyOptions cpuManagerReconcilePeriod reservedSystemCPUs topologyManagerPolicy topologyManagerPolicyOptions topologyManagerScope", "containers are not pinned to CPUs or NUMA nodes").unless("none"),
    no_effect("memoryManagerPolicy reservedMemory", "memory is not pinned to NUMA nodes").unless("None"),
    no_effect("cpuCFSQuota", "CPU limits are always enforced").unless("true"),
    no_effect("cpuCFSQuotaPeriod", "the period is 100ms").unless("100ms"),
    no_effect("podsPerCore", "only maxPods limits the number of pods").unless("0"),
    no_effect("failSwapOn", "the kubelet starts whether or not swap is on").unless("false"),
    no_effect("memorySwap", "the swap of containers cannot be configured"),
    // Images.
    no_effect("registryPullQPS registryBurst maxParallelImagePulls", "image pulls are not rate-limited").unless("0"),
    no_effect("imageServiceEndpoint", "images are pulled through containerRuntimeEndpoint"),
    // The rest.
    no_effect("featureGates", "no feature can be switched on or off"),
    no_effect("shutdownGracePeriod shutdownGracePeriodCriticalPods shutdownGracePeriodByPodPriority", "pods are not stopped when the machine shuts down"),
    no_effect("staticPodURL staticPodURLHeader httpCheckFrequency", "static pods come from staticPodPath only"),
    no_effect("fileCheckFrequency", "staticPodPath is watched, and read every 20s").unless("20s"),
    no_effect("syncFrequency volumeStatsAggPeriod", "the interval is fixed"),
    no_effect("runtimeRequestTimeout", "requests to the runtime time out after 2m").unless("2m0s"),
    no_effect("kubeAPIQPS kubeAPIBurst eventRecordQPS eventBurst", "requests to the API server are not rate-limited").unless("0"),
    no_effect("hairpinMode makeIPTablesUtilChains", "the pod network is left to the runtime and kube-proxy"),
    no_effect("logging", "the log goes to stderr, and -v sets its level").unless("0"),
];

/// The flags of Kubernetes' kubelet that are accepted without effect. Most are older forms of [`FIELDS`].
#[rustfmt::skip]
const FLAGS: &[Rule] = &[
    accepted("pod-infra-container-image", "the runtime chooses the sandbox image"),
    accepted("authentication-token-webhook", "bearer tokens are always checked by a TokenReview").unless("true"),
    accepted("authorization-mode", "every request is checked by a SubjectAccessReview").unless("Webhook"),
    accepted("authentication-token-webhook-cache-ttl authorization-webhook-cache-authorized-ttl authorization-webhook-cache-unauthorized-ttl", "reviews are cached for the default times"),
    accepted("read-only-port", "there is no unauthenticated port").unless("0"),
    accepted("healthz-bind-address", "the health port listens on 127.0.0.1").unless("127.0.0.1"),
    accepted("cgroup-driver", "cgroups are managed through cgroupfs").unless("cgroupfs"),
    accepted("kubelet-cgroups runtime-cgroups system-cgroups kube-reserved-cgroup system-reserved-cgroup qos-reserved", ONLY_PODS).unless("none"),
    accepted("enforce-node-allocatable", ONLY_PODS).unless("pods"),
    accepted("cpu-manager-policy cpu-manager-policy-options cpu-manager-reconcile-period reserved-cpus topology-manager-policy topology-manager-policy-options topology-manager-scope memory-manager-policy reserved-memory", "containers are not pinned to CPUs or NUMA nodes").unless("none"),
    accepted("pods-per-core", "only --max-pods limits the number of pods").unless("0"),
    accepted("fail-swap-on fail-cgroupv1", "the kubelet does not check this at start").unless("false"),
    accepted("runtime-request-timeout file-check-frequency", "the default of Kubernetes applies"),
    accepted("sync-frequency housekeeping-interval volume-stats-agg-period", "the interval is fixed"),
    accepted("registry-qps registry-burst serialize-image-pulls event-qps event-burst", "image pulls and events are not rate-limited").unless("false"),
    accepted("image-service-endpoint", "images are pulled through --container-runtime-endpoint"),
    accepted("hairpin-mode make-iptables-util-chains", "the pod network is left to the runtime and kube-proxy"),
    accepted("volume-plugin-dir", "FlexVolume drivers are not supported"),
    accepted("max-open-files", "the limits of the kubelet's process are inherited"),
    accepted("feature-gates", "no feature can be switched on or off"),
];

/// The flags that never have an effect.
pub(crate) fn flags() -> Vec<Rule> {
    [
        FLAGS,
        &unenforced::COMPONENT_FLAGS,
        &unenforced::CLIENT_FLAGS,
    ]
    .concat()
}

const ONLY_PODS: &str = "reservations are enforced on all pods together, and on no other cgroup";

/// Warns of the reservations that are skipped; `setting` names one in the form of its source.
pub(super) fn reservations(
    reserved: &BTreeMap<String, String>,
    setting: impl Fn(&str) -> String,
    warnings: &mut Warnings,
) {
    for (name, amount) in reserved {
        let is_allocatable = matches!(
            name.as_str(),
            "cpu" | "memory" | "ephemeral-storage" | "pods" | "pid"
        ) || name.starts_with("hugepages-");
        if !is_allocatable {
            warnings.add(setting(name), "this resource cannot be reserved");
        } else if Quantity::parse(amount).is_err() {
            warnings.add(
                setting(name),
                format_args!("{amount:?} is not a quantity, so nothing is reserved"),
            );
        }
    }
}

/// Adds the warnings that depend on the values of flags, and on the settings as a whole.
pub(crate) fn check(config: &Config, warnings: &mut Warnings) {
    for flag in ["system-reserved", "kube-reserved"] {
        // An invalid list has stopped the kubelet already.
        let reserved = super::pairs(warnings.values(flag), flag).unwrap_or_default();
        reservations(&reserved, |name| format!("--{flag}={name}"), warnings);
    }
    if !config.cgroups_per_qos && !config.cgroup_root.is_empty() {
        warnings.add(
            "--cgroup-root (cgroupRoot)",
            "with --cgroups-per-qos=false the runtime chooses the cgroups",
        );
    }
    if !config.register_node && !config.taints.is_empty() {
        warnings.add(
            "--register-with-taints (registerWithTaints)",
            "with --register-node=false no Node is created",
        );
    }
}
