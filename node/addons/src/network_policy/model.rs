//! NetworkPolicies and Pods, reduced to what decides about traffic.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};

use api::selector::LabelSelector;
use bytes::Bytes;
use k8s_openapi::api::core::v1::{Container, ContainerPort, Pod, PodIP};
use k8s_openapi::api::networking::v1::{NetworkPolicy, NetworkPolicyPeer, NetworkPolicyPort};
use k8s_openapi::apimachinery::pkg::apis::meta::v1 as meta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use nftables::Prefix;
use reconcile::informer::Key;
use serde::Deserialize;
use serde_json::json;
use sha2::{Digest as _, Sha256};

const MIRROR: &str = "kubernetes.io/config.mirror";

pub(super) type Labels = BTreeMap<String, String>;
/// Name, protocol and number.
pub(super) type NamedPort = (String, u8, u16);
/// The fields of a pod that [`PodInfo`] needs. A server decodes every version of every pod.
pub(super) type SlimPod = kube::core::Object<SlimSpec, SlimStatus>;

#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SlimSpec {
    node_name: Option<String>,
    host_network: Option<bool>,
    containers: Vec<SlimContainer>,
    init_containers: Option<Vec<SlimContainer>>,
}

#[derive(Clone, Deserialize)]
struct SlimContainer {
    ports: Option<Vec<ContainerPort>>,
}

#[derive(Clone, Default, Deserialize)]
pub(super) struct SlimStatus {
    phase: Option<String>,
    #[serde(rename = "podIPs")]
    pod_ips: Option<Vec<PodIP>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PodInfo {
    pub(super) namespace: String,
    pub(super) name: String,
    /// For a mirror pod, that of its static pod.
    pub(super) uid: String,
    pub(super) node: String,
    pub(super) labels: Labels,
    /// Empty if it has ended, or uses the host's network.
    pub(super) ips: Vec<IpAddr>,
    pub(super) ports: Vec<NamedPort>,
    /// It still runs, but its object is gone. Its policies apply to it, and it is a peer of none.
    pub(super) is_deleted: bool,
    pub(super) selected_by: SelectedBy,
}

/// Which policies of its namespace apply to a pod.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum SelectedBy {
    /// Those that match its labels.
    #[default]
    Labels,
    /// Those that the server has named.
    Names(BTreeSet<String>),
    /// The server has not said.
    Unknown,
}

impl PodInfo {
    pub(super) fn of(pod: Pod) -> Self {
        let (spec, status) = (pod.spec.unwrap_or_default(), pod.status.unwrap_or_default());
        let slim = |all: Vec<Container>| {
            all.into_iter()
                .map(|it| SlimContainer { ports: it.ports })
                .collect()
        };
        Self::of_slim(SlimPod {
            types: None,
            metadata: pod.metadata,
            spec: SlimSpec {
                node_name: spec.node_name,
                host_network: spec.host_network,
                containers: slim(spec.containers),
                init_containers: spec.init_containers.map(slim),
            },
            status: Some(SlimStatus {
                phase: status.phase,
                pod_ips: status.pod_ips,
            }),
        })
    }

    pub(super) fn of_slim(pod: SlimPod) -> Self {
        let (spec, status) = (pod.spec, pod.status.unwrap_or_default());
        let has_ended = matches!(status.phase.as_deref(), Some("Succeeded" | "Failed"));
        let ips = status
            .pod_ips
            .filter(|_| !has_ended && spec.host_network != Some(true));
        let containers = spec
            .containers
            .iter()
            .chain(spec.init_containers.iter().flatten());
        let ports = containers.flat_map(|it| it.ports.iter().flatten());
        let ports = ports.filter_map(|port| {
            let number = u16::try_from(port.container_port).ok()?;
            Some((
                port.name.clone()?,
                protocol(port.protocol.as_deref()),
                number,
            ))
        });
        let mirrored = pod
            .metadata
            .annotations
            .and_then(|mut all| all.remove(MIRROR));
        Self {
            ips: ips
                .iter()
                .flatten()
                .filter_map(|it| it.ip.parse().ok())
                .collect(),
            ports: ports.collect(),
            namespace: pod.metadata.namespace.unwrap_or_default(),
            name: pod.metadata.name.unwrap_or_default(),
            is_deleted: false,
            selected_by: SelectedBy::Labels,
            uid: mirrored.or(pod.metadata.uid).unwrap_or_default(),
            labels: pod.metadata.labels.unwrap_or_default(),
            node: spec.node_name.unwrap_or_default(),
        }
    }

    pub(super) fn is_selected_by(&self, name: &str, policy: &Policy) -> bool {
        match &self.selected_by {
            SelectedBy::Labels => selects(&policy.pods, &self.labels),
            SelectedBy::Names(names) => names.contains(name),
            SelectedBy::Unknown => false,
        }
    }

    pub(super) fn key(&self) -> Key {
        Key {
            namespace: self.namespace.clone(),
            name: self.name.clone(),
        }
    }
}

#[derive(Debug, PartialEq)]
pub(super) struct Policy {
    pub(super) uid: Option<String>,
    pub(super) pods: Selector,
    /// `None` if the policy does not isolate this direction.
    pub(super) ingress: Option<Vec<PolicyRule>>,
    pub(super) egress: Option<Vec<PolicyRule>>,
    /// Its line in the streams of nodes.
    pub(super) line: Bytes,
}

/// Allows traffic that matches both lists. `None` matches everything.
#[derive(Debug, PartialEq)]
pub(super) struct PolicyRule {
    pub(super) peers: Option<Vec<Peer>>,
    pub(super) ports: Option<Vec<Port>>,
}

#[derive(Debug, PartialEq)]
pub(super) enum Peer {
    Pods(Arc<Selection>),
    Block { cidr: Prefix, except: Vec<Prefix> },
}

/// The selectors of a peer.
#[derive(Debug, PartialEq)]
pub(super) struct Selection {
    /// `None` for the policy's own namespace.
    pub(super) namespaces: Option<Selector>,
    pub(super) pods: Selector,
    /// The first half of the SHA-256 of both, as a JSON array.
    pub(super) digest: u128,
}

impl Selection {
    pub(super) fn all_pods() -> Arc<Self> {
        static ALL: LazyLock<Arc<Selection>> = LazyLock::new(|| {
            let all = meta::LabelSelector::default();
            Selection::new(Some(&all), &all)
        });
        ALL.clone()
    }

    fn new(namespaces: Option<&meta::LabelSelector>, pods: &meta::LabelSelector) -> Arc<Self> {
        let hash = Sha256::digest(json!([namespaces, pods]).to_string());
        Arc::new(Self {
            namespaces: namespaces.map(selector),
            pods: selector(pods),
            digest: u128::from_be_bytes(std::array::from_fn(|at| hash[at])),
        })
    }
}

#[derive(Debug, PartialEq)]
pub(super) struct Selector {
    pub(super) labels: LabelSelector,
    /// The most comparisons that one match takes; at least one.
    pub(super) terms: usize,
}

/// Ports of one protocol.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Port {
    Range(u8, u16, u16),
    Named(u8, String),
}

impl Policy {
    pub(super) fn of(policy: NetworkPolicy) -> Self {
        let metadata = json!({
            "name": policy.metadata.name,
            "uid": policy.metadata.uid,
            "generation": policy.metadata.generation,
        });
        let line = json!({"policy": {"metadata": metadata, "spec": policy.spec}});
        let spec = policy.spec.unwrap_or_default();
        let types = spec.policy_types.unwrap_or_default();
        let has = |direction: &str| types.iter().any(|it| it == direction);
        let ingress = spec.ingress.into_iter().flatten();
        let egress = spec.egress.into_iter().flatten();
        Self {
            line: format!("{line}\n").into(),
            uid: policy.metadata.uid,
            pods: selector(&spec.pod_selector.unwrap_or_default()),
            ingress: has("Ingress").then(|| ingress.map(|it| rule(it.from, it.ports)).collect()),
            egress: has("Egress").then(|| egress.map(|it| rule(it.to, it.ports)).collect()),
        }
    }

    /// The number of its rules, ports, address blocks and selector terms.
    pub(super) fn size(&self) -> usize {
        let of_peer = |peer: &Peer| match peer {
            Peer::Pods(peer) => peer.pods.terms + peer.namespaces.as_ref().map_or(0, |it| it.terms),
            Peer::Block { except, .. } => 1 + except.len(),
        };
        let of_rule = |rule: &PolicyRule| {
            let peers: usize = rule.peers.iter().flatten().map(of_peer).sum();
            1 + peers + rule.ports.as_ref().map_or(0, Vec::len)
        };
        self.ingress
            .iter()
            .chain(&self.egress)
            .flatten()
            .map(of_rule)
            .sum()
    }
}

/// What does not parse allows nothing.
fn rule(
    peers: Option<Vec<NetworkPolicyPeer>>,
    ports: Option<Vec<NetworkPolicyPort>>,
) -> PolicyRule {
    let peers = peers.filter(|it| !it.is_empty());
    let ports = ports.filter(|it| !it.is_empty());
    PolicyRule {
        peers: peers.map(|all| all.into_iter().filter_map(peer).collect()),
        ports: ports.map(|all| all.into_iter().filter_map(port).collect()),
    }
}

fn peer(peer: NetworkPolicyPeer) -> Option<Peer> {
    if let Some(block) = peer.ip_block {
        let except = block.except.iter().flatten().map(|it| it.parse().ok());
        return Some(Peer::Block {
            cidr: block.cidr.parse().ok()?,
            except: except.collect::<Option<_>>()?,
        });
    }
    let pods = peer.pod_selector.unwrap_or_default();
    Some(Peer::Pods(Selection::new(
        peer.namespace_selector.as_ref(),
        &pods,
    )))
}

fn port(port: NetworkPolicyPort) -> Option<Port> {
    let protocol = protocol(port.protocol.as_deref());
    Some(match port.port {
        None => Port::Range(protocol, 0, u16::MAX),
        Some(IntOrString::String(name)) => Port::Named(protocol, name),
        Some(IntOrString::Int(first)) => {
            let last = port.end_port.unwrap_or(first);
            Port::Range(protocol, first.try_into().ok()?, last.try_into().ok()?)
        }
    })
}

fn protocol(name: Option<&str>) -> u8 {
    match name {
        Some("UDP") => nftables::UDP,
        Some("SCTP") => nftables::SCTP,
        _ => nftables::TCP,
    }
}

fn selector(selector: &meta::LabelSelector) -> Selector {
    let expressions = selector.match_expressions.iter().flatten();
    let values = expressions.map(|it| it.values.as_ref().map_or(0, Vec::len).max(1));
    let terms = selector.match_labels.iter().flatten().count() + values.sum::<usize>();
    let labels = LabelSelector::from_object(&json!(selector));
    Selector {
        labels: labels.unwrap_or_else(|_| LabelSelector::nothing()),
        terms: terms.max(1),
    }
}

pub(super) fn selects(selector: &Selector, labels: &Labels) -> bool {
    selector
        .labels
        .matches(|key| labels.get(key).map(String::as_str))
}
