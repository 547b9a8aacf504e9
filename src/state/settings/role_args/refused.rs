//! The flags of roles that cannot take effect in `pintle up` and `pintle join`, and what to do instead.

use anyhow::bail;

use super::RoleArg;

const IN_PROCESS: &str = "Pintle connects the role to the API server";
const NO_PORT: &str = "the role has no port of its own in this process";
const MEMBERSHIP: &str =
    "Pintle manages the store's members; see `pintle join` and `pintle server`";

/// Roles (`*` for all), flags and the reason. A flag that ends in `*` is a prefix.
#[rustfmt::skip]
const FLAGS: &[(&str, &str, &str)] = &[
    ("*", "v vmodule log-level log-outputs log-rotation-config-json logger enable-log-rotation", "use --log-level"),
    ("*", "log-format logging-format", "use Pintle's --log-format"),
    ("*", "h help version cleanup write-config-to", "it is a command, not a setting"),
    ("*", "kubeconfig bootstrap-kubeconfig master", IN_PROCESS),
    ("*", "hostname-override", "use --node-name"),
    ("*", "leader-elect*", "Pintle's servers elect their leaders themselves"),
    ("*", "service-cluster-ip-range", "use --service-cidr"),
    ("*", "cluster-cidr pod-cidr", "use --cluster-cidr"),
    ("etcd", "name initial-cluster* initial-advertise-peer-urls listen-peer-urls discovery* force-new-cluster", MEMBERSHIP),
    ("etcd", "data-dir wal-dir", "the store is always in `store` below Pintle's data directory: to use a restored one, stop the server and move it there"),
    ("etcd", "listen-client-urls listen-client-http-urls advertise-client-urls", "use --store-port"),
    ("etcd", "cert-file key-file trusted-ca-file auto-tls peer-cert-file peer-key-file peer-trusted-ca-file peer-auto-tls", "the store uses the certificates in the data directory"),
    ("etcd", "config-file", "it would replace all of Pintle's flags; use Pintle's --config"),
    ("kube-apiserver", "etcd-servers* etcd-cafile etcd-certfile etcd-keyfile", "the API server uses the store in this process"),
    ("kube-apiserver", "secure-port", "use --api-port"),
    ("kube-apiserver", "bind-address", "use Pintle's --bind-address"),
    ("kube-controller-manager kube-scheduler", "secure-port bind-address cert-dir tls-* client-ca-file authentication-* authorization-* requestheader-*", NO_PORT),
    ("kube-controller-manager", "node-cidr-mask-size*", "use Pintle's --node-cidr-mask-size"),
    ("kube-controller-manager", "use-service-account-credentials", "each controller always runs under its own ServiceAccount"),
    ("kube-controller-manager", "service-account-private-key-file", "tokens are signed with pki/sa.key of the data directory"),
    ("kubelet", "node-ip", "use Pintle's --node-ip"),
    ("kubelet", "container-runtime-endpoint", "use Pintle's --container-runtime-endpoint"),
    ("kubelet", "root-dir", "it is always `kubelet` below Pintle's --data-dir"),
    ("kubelet", "cgroup-root cgroups-per-qos", "`pintle down` finds the pods by their cgroups"),
    ("kubelet", "cert-dir rotate-certificates", "Pintle issues and rotates the node's certificates"),
    ("kube-proxy", "healthz-port metrics-port bind-address*", "use healthz-bind-address or metrics-bind-address"),
    ("kube-proxy", "config", "it would replace all of Pintle's flags; pass the settings as flags"),
];

/// The same for the fields of a KubeletConfiguration.
const KUBELET_FIELDS: [&str; 5] = [
    "containerRuntimeEndpoint",
    "cgroupRoot",
    "cgroupsPerQOS",
    "podCIDR",
    "podLogsDir",
];

/// Fails on the first flag that the role cannot honor here.
pub(super) fn check(role: &str, given: &[RoleArg]) -> anyhow::Result<()> {
    for RoleArg { name, .. } in given {
        if let Some(reason) = refusal(role, name) {
            bail!("--{role}-arg: --{name} cannot be set: {reason}");
        }
    }
    Ok(())
}

/// Why the role cannot honor a flag here, if it cannot.
pub(crate) fn refusal(role: &str, name: &str) -> Option<&'static str> {
    let lists = |list: &str, word: &str| {
        list.split(' ').any(|entry| match entry.strip_suffix('*') {
            Some(prefix) => word.starts_with(prefix),
            None => word == entry,
        })
    };
    let rule = FLAGS
        .iter()
        .find(|(roles, flags, _)| lists(roles, role) && lists(flags, name));
    rule.map(|(.., reason)| *reason)
}

/// Fails on the first field of the kubelet's `--config` file that cannot be honored here.
pub(super) fn check_kubelet_file(file: &serde_json::Value) -> anyhow::Result<()> {
    // Generated files spell out the defaults.
    let is_set = |value: &serde_json::Value| {
        !value.is_null() && value.as_str() != Some("") && value.as_bool() != Some(true)
    };
    let mut fields = KUBELET_FIELDS.iter();
    match fields.find(|field| file.get(**field).is_some_and(is_set)) {
        Some(field) => bail!("--kubelet-arg: config field {field} is set by Pintle: remove it"),
        None => Ok(()),
    }
}
