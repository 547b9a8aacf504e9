//! Sets the sysctls that Services need: IP forwarding, bridge netfilter and a conntrack timeout.

use std::path::Path;

/// The sysctls that must be enabled, each with the consequence if it is not.
const SETTINGS: [(&str, &str); 3] = [
    (
        "net/ipv4/ip_forward",
        "pods are unreachable from other hosts",
    ),
    // Replies between pods on one bridge would bypass nftables, and come from the wrong address.
    (
        "net/bridge/bridge-nf-call-iptables",
        "pods cannot reach Service endpoints on the same node",
    ),
    (
        "net/bridge/bridge-nf-call-ip6tables",
        "pods cannot reach Service endpoints on the same node over IPv6",
    ),
];

/// Enables the sysctls. Skips those that the kernel lacks, and warns about those that cannot be set.
///
/// Forwarding is enabled only for the IP families in use.
pub(crate) fn prepare(ipv4: bool, ipv6: bool) {
    if ipv6
        && let Err(error) = osutil::net::enable_ipv6_forwarding()
        && error.kind() != std::io::ErrorKind::NotFound
    {
        tracing::warn!(%error, "failed to enable IPv6 forwarding: pods are unreachable from other hosts");
    }
    for (name, consequence) in SETTINGS {
        if !ipv4 && name.starts_with("net/ipv4/") {
            continue;
        }
        let path = Path::new("/proc/sys").join(name);
        let Ok(now) = std::fs::read_to_string(&path) else {
            continue;
        };
        if now.trim() == "0"
            && let Err(error) = std::fs::write(&path, "1")
        {
            tracing::warn!(name, %error, "failed to enable sysctl: {consequence}");
        }
    }
}

/// Keeps the NAT entries of half-closed connections for an hour, as Kubernetes does, unless the administrator has chosen
/// a time. After the kernel's minute, a response that comes later would be lost. The sysctl exists once there are rules.
pub(crate) fn extend_close_wait() {
    const PATH: &str = "/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait";
    if std::fs::read_to_string(PATH).is_ok_and(|it| it.trim() == "60")
        && let Err(error) = std::fs::write(PATH, "3600")
    {
        tracing::warn!(path = PATH, %error, "failed to set sysctl");
    }
}
