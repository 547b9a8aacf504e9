//! Annotations for other load balancers, on a Service or in a Gateway's `infrastructure`.
//!
//! Sources: the annotation references of the clouds, MetalLB, kube-vip, Cilium and k3s.

/// The older form of `loadBalancerSourceRanges`.
pub const SOURCE_RANGES: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";

/// Beginnings of the keys that are addressed to a load balancer.
const PREFIXES: &str = "service.beta.kubernetes.io/ service.kubernetes.io/ibm- cloud.google.com/ networking.gke.io/
    load-balancer.hetzner.cloud/ loadbalancer.openstack.org/ oci.oraclecloud.com/ oci-network-load-balancer.oraclecloud.com/
    metallb.io/ metallb.universe.tf/ kube-vip.io/ lbipam.cilium.io/ io.cilium/lb-ipam- service.cilium.io/
    svccontroller.k3s.cattle.io/ service.kubernetes.io/qcloud- kubernetes.io/elb. kubernetes.civo.com/ yandex.cloud/
    purelb.io/ projectcalico.org/loadBalancer loxilb.io/";

/// They request addresses, separated by commas.
pub const ADDRESSES: [&str; 5] = [
    "metallb.io/loadBalancerIPs",
    "metallb.universe.tf/loadBalancerIPs",
    "kube-vip.io/loadbalancerIPs",
    "lbipam.cilium.io/ips",
    "io.cilium/lb-ipam-ips",
];
/// Services with the same value get the same address, if their ports allow it.
pub const SHARING_KEYS: [&str; 3] = [
    "metallb.io/allow-shared-ip",
    "metallb.universe.tf/allow-shared-ip",
    "lbipam.cilium.io/sharing-key",
];
/// The end of the keys that only record what MetalLB has done.
const RECORD: &str = "/ip-allocated-from-pool";

/// The end of a key, with the value that it takes to act. `None` stands for all but `false`.
type Row = (&'static str, Option<&'static str>);

/// The annotations that ask for a private address.
const INTERNAL: [Row; 11] = [
    ("loadbalancer-internal-subnetid", None),
    ("load-balancer-internal", None),
    ("internal-load-balancer", None),
    ("oraclecloud.com/internal", None),
    ("scw-loadbalancer-private", None),
    ("/disable-public-network", None),
    ("/load-balancer-type", Some("internal")),
    ("aws-load-balancer-scheme", Some("internal")),
    ("do-loadbalancer-network", Some("internal")),
    ("loadbalancer-address-type", Some("intranet")),
    ("cloud-provider-ip-type", Some("private")),
];
/// Those that keep clients out in other ways.
const RESTRICTIONS: [Row; 14] = [
    ("aws-load-balancer-security-groups", None),
    ("aws-load-balancer-security-group-prefix-lists", None),
    ("alibaba-cloud-loadbalancer-acl-status", Some("on")),
    ("civo.com/firewall-id", None),
    ("elb.acl-type", None),
    ("/oci-network-security-groups", None),
    ("vultr-loadbalancer-firewall-rules", None),
    ("azure-allowed-ip-ranges", None),
    ("azure-allowed-service-tags", None),
    ("do-loadbalancer-allow-rules", None),
    ("do-loadbalancer-deny-rules", None),
    ("linode-loadbalancer-firewall-acl", None),
    ("linode-loadbalancer-firewall-id", None),
    // It makes a deny list of the source ranges, which would otherwise admit just those clients.
    ("/src-ranges-policy", Some("deny")),
];

/// Whether an annotation is addressed to a load balancer, and the built-in one does not do what it asks for.
#[must_use]
pub fn is_unsupported(key: &str, value: &str) -> bool {
    let is_read = key == SOURCE_RANGES || ADDRESSES.contains(&key) || SHARING_KEYS.contains(&key);
    is_for_balancer(key) && !is_read && !key.ends_with(RECORD) && !is_internal(key, value)
}

/// Whether a Service's annotation limits it to private addresses.
#[must_use]
pub fn is_internal(key: &str, value: &str) -> bool {
    is_among(&INTERNAL, key, value)
}

/// Whether a Service's annotation keeps clients out in a way that the built-in load balancer cannot.
#[must_use]
pub fn closes_service(key: &str, value: &str) -> bool {
    is_among(&RESTRICTIONS, key, value)
}

/// The same for a Gateway's `infrastructure`. The gateway's own Services get none of its annotations.
#[must_use]
pub fn closes_gateway(key: &str, value: &str) -> bool {
    closes_service(key, value)
        || is_internal(key, value)
        || (key == SOURCE_RANGES && !value.trim().is_empty())
}

/// Whether an annotation is addressed to another load balancer.
#[must_use]
pub fn is_for_balancer(key: &str) -> bool {
    PREFIXES.split_whitespace().any(|it| key.starts_with(it))
}

fn is_among(rows: &[Row], key: &str, value: &str) -> bool {
    let value = value.trim();
    let asks = |wanted: Option<&str>| match wanted {
        Some(word) => value.eq_ignore_ascii_case(word),
        None => !value.is_empty() && !value.eq_ignore_ascii_case("false"),
    };
    is_for_balancer(key) && rows.iter().any(|row| key.ends_with(row.0) && asks(row.1))
}
