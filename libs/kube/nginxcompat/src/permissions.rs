//! What an administrator or a namespace must allow before the gateway does it, and the refusals otherwise.
//!
//! The gateway refuses by these rules, and the API server warns by them when an object is written.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::value;

/// On an Ingress: the namespaces that may serve its hosts too, or `*`.
pub const SHARE_HOSTS_WITH: &str = "pintle.io/share-hosts-with";
/// authentik adds this path to each host that it protects, with an Ingress in its own namespace. That gives it no claim.
pub const OUTPOST_PATH: &str = "/outpost.goauthentik.io";
/// On the IngressClass `pintle`: the hosts that all namespaces may use, or `*`.
pub const SHARED_HOSTS: &str = "pintle.io/shared-hosts";
/// On the same class: `host=namespace` for each host that several namespaces claim.
pub const HOST_OWNERS: &str = "pintle.io/host-owners";
/// On the same class: with `true` it serves Ingresses without a class for as long as no other IngressClass exists.
pub const DEFAULT_IF_ALONE: &str = "pintle.io/default-if-alone";
/// On the Service of the servers' addresses: [`PortOwners`] as JSON.
pub const PORT_OWNERS: &str = "pintle.io/port-owners";

/// For each [`port_group`] of the servers' addresses, the Gateway or class that has it, and then those that it keeps
/// out. They are written `Gateway/NAMESPACE/NAME` and `IngressClass/NAME`.
pub type PortOwners = BTreeMap<u16, Vec<String>>;

/// The gateway's settings that decide what namespaces may do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Permissions {
    /// `externalNames`, negated.
    pub rejects_external_names: bool,
    /// `backendHosts`, if it is set.
    pub backend_hosts: Option<Vec<String>>,
    /// `sharedAddress`.
    pub shared_address: Vec<String>,
}

/// Something that is not allowed. Its message names the setting that allows it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Refusal {
    /// Any ExternalName.
    #[error("The gateway's setting externalNames forbids ExternalName Services")]
    ExternalName,
    /// The host of an ExternalName or an auth URL.
    #[error(
        "The gateway's setting backendHosts does not list {0}, which is no Service of this namespace"
    )]
    BackendHost(String),
    /// An endpoint that leads out of its Service's namespace.
    #[error(
        "The endpoint {address} of Service {service} is left out: it is another namespace's pod or a cluster IP, and the gateway's setting backendHosts does not list it"
    )]
    Endpoint {
        /// Its namespace and name.
        service: String,
        /// That of the endpoint.
        address: IpAddr,
    },
    /// A rule or a certificate for another namespace's host.
    #[error(
        "Host {host} belongs to another namespace. Its Ingress there can share it with the annotation {SHARE_HOSTS_WITH}={namespace}"
    )]
    HostTaken {
        /// The host.
        host: String,
        /// The one that is refused.
        namespace: String,
    },
    /// Another namespace's wildcard, or its rule without a host, for the rest of a host.
    #[error(
        "Requests for {host} that match none of its rules do not go to namespace {namespace}. An Ingress of the host can allow that with the annotation {SHARE_HOSTS_WITH}={namespace}, and the IngressClass pintle with {SHARED_HOSTS}={host}"
    )]
    UnmatchedPaths {
        /// The host.
        host: String,
        /// The one that is refused.
        namespace: String,
    },
    /// A second Gateway or class on a port of the servers' addresses.
    #[error(
        "{user} is not served on port {port}, which {owner} has on the servers' addresses: a client that reaches one would reach both. Give each an address with --address-pool, or list both in the gateway's setting sharedAddress. If that one is gone, remove the annotation {PORT_OWNERS} from the Service kube-system/pintle-gateway"
    )]
    SharedAddress {
        /// The one that is refused.
        user: String,
        /// The one that has the port.
        owner: String,
        /// The port.
        port: u16,
    },
}

impl Permissions {
    /// Takes a key of the ConfigMap. `None` if it is not one of these, or has an invalid value.
    pub fn set(&mut self, key: &str, text: &str) -> Option<()> {
        let list = || value::items(text).map(str::to_owned).collect();
        let all_are = |is_valid: fn(&str) -> bool| value::items(text).all(is_valid).then_some(());
        match key {
            "externalNames" => {
                self.rejects_external_names = value::boolean(text) != Some(true);
                value::boolean(text)?;
            }
            "backendHosts" => {
                self.backend_hosts = Some(list());
                all_are(|it| it.parse::<IpAddr>().is_ok() || !it.contains([':', '/']))?;
            }
            "sharedAddress" => {
                self.shared_address = list();
                all_are(|it| {
                    let parts = Vec::from_iter(it.split('/'));
                    matches!(parts[..], ["*"] | ["IngressClass", _] | ["Gateway", _, _])
                })?;
            }
            _ => return None,
        }
        Some(())
    }

    /// Whether `backendHosts` has a name or an address, itself or by a wildcard.
    #[must_use]
    pub fn lists_backend_host(&self, host: &str) -> bool {
        let normal = |it: &str| it.trim_end_matches('.').to_ascii_lowercase();
        let (host, mut listed) = (normal(host), self.backend_hosts.iter().flatten());
        listed.any(|it| match normal(it) {
            it if it == "*" => true,
            it if it.starts_with("*.") => host.ends_with(&it[1..]),
            it => it == host,
        })
    }

    /// Checks a host that an object names. `is_own` is for a Service of that object's namespace.
    ///
    /// # Errors
    /// For any other host that is not listed: the gateway connects as the node, past NetworkPolicies.
    pub fn check_backend_host(&self, host: &str, is_own: bool) -> Result<(), Refusal> {
        match is_own || self.lists_backend_host(host) {
            true => Ok(()),
            false => Err(Refusal::BackendHost(host.to_owned())),
        }
    }

    /// Checks that a Gateway or a class may use a port of the servers' addresses.
    ///
    /// # Errors
    /// If another has it, unless `sharedAddress` lists both. Either of them may be the internal one.
    pub fn check_port(&self, owners: &PortOwners, user: &str, port: u16) -> Result<(), Refusal> {
        let is_listed = |name: &str| self.shared_address.iter().any(|it| it == name || it == "*");
        match owners.get(&port_group(port)).and_then(|it| it.first()) {
            Some(owner) if owner != user && !(is_listed(owner) && is_listed(user)) => {
                Err(Refusal::SharedAddress {
                    user: user.to_owned(),
                    owner: owner.clone(),
                    port,
                })
            }
            _ => Ok(()),
        }
    }
}

/// The port that stands for another. Ports 80 and 443 have one owner, because Ingresses need both.
#[must_use]
pub fn port_group(port: u16) -> u16 {
    if port == 443 { 80 } else { port }
}

/// The namespace and name of the Service that a pod would reach by a host name. A short name counts if that `exists`.
pub fn service_named(host: &str, exists: impl FnOnce(&str, &str) -> bool) -> Option<(&str, &str)> {
    match host.trim_end_matches('.').split('.').collect::<Vec<_>>()[..] {
        [name, namespace, "svc"] | [name, namespace, "svc", "cluster", "local"] => {
            Some((namespace, name))
        }
        [name, namespace] if !host.ends_with('.') => {
            exists(namespace, name).then_some((namespace, name))
        }
        _ => None,
    }
}

/// The namespaces that an Ingress shares its hosts with: those that it lists, and that of authentik if it logs in there.
pub fn guests<'a>(annotation: impl Fn(&str) -> Option<&'a str>) -> impl Iterator<Item = &'a str> {
    let outpost = annotation("nginx.ingress.kubernetes.io/auth-url").and_then(|url| {
        let (host, path) = url.split_once("://")?.1.split_once('/')?;
        let labels = Vec::from_iter(host.split(['.', ':']));
        let is_outpost = path.starts_with(&OUTPOST_PATH[1..]) && labels.get(2) == Some(&"svc");
        is_outpost.then(|| labels[1]).filter(|it| *it != "*")
    });
    annotation(SHARE_HOSTS_WITH)
        .into_iter()
        .flat_map(value::items)
        .chain(outpost)
}

#[test]
fn only_an_outpost_in_the_cluster_is_a_guest_without_being_listed() {
    for (url, expected) in [
        (
            "http://outpost.sso.svc.cluster.local:9000/outpost.goauthentik.io/auth/nginx",
            &["a", "sso"][..],
        ),
        ("http://login.sso.svc.cluster.local/check", &["a"]),
        (
            "https://auth.example.com/outpost.goauthentik.io/auth/nginx",
            &["a"],
        ),
    ] {
        let annotation = |key: &str| Some(if key == SHARE_HOSTS_WITH { "a" } else { url });
        assert_eq!(Vec::from_iter(guests(annotation)), expected);
    }
}
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_that_can_match_nothing_is_reported_and_the_others_hold() {
        let mut permissions = Permissions::default();
        for (key, text, is_valid) in [
            ("sharedAddress", "*,IngressClass/a,Gateway/b/c", true),
            ("sharedAddress", "true", false),
            ("sharedAddress", "Gateway/main", false),
            ("backendHosts", "*.example,fd00::1,192.0.2.1", true),
            ("backendHosts", "192.0.2.1:80", false),
            ("backendHosts", "192.0.2.0/24,nas.example", false),
        ] {
            assert_eq!(permissions.set(key, text).is_some(), is_valid, "{text}");
        }
        assert!(permissions.lists_backend_host("nas.example"));
    }
}
