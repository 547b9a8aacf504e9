//! The Node authorizer's graph, which relates objects to the nodes whose pods use them.
//!
//! ```text
//! secret, config map, claim, resource claim, service account ─▶ pod ─▶ node
//! secret ─▶ persistent volume ─▶ claim
//! volume attachment, resource slice, certificate request ─▶ node
//! ```

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use api::unstructured::text;
use serde_json::Value;

use super::references::{claims, config_maps, resource_claims, secrets, secrets_of_volume};

/// The annotation of mirror pods.
pub(super) const MIRROR: &str = "kubernetes.io/config.mirror";

/// The kinds of objects that the graph links to nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    Secret,
    ConfigMap,
    Claim,
    ResourceClaim,
    ServiceAccount,
    Pod,
    Volume,
    Attachment,
    Slice,
    CertificateRequest,
}

/// An object's namespace and name.
type Key = (String, String);
type Vertex = (Kind, String, String);

/// A bound pod. It shares its allocations with [`Graph::nodes`].
#[derive(Debug)]
struct Pod {
    node: Arc<str>,
    references: Box<[Arc<Vertex>]>,
}

#[derive(Debug)]
struct Volume {
    claim: Key,
    secrets: Vec<Key>,
}

/// Links objects to nodes, mostly through bound pods. A lookup takes constant time, except for a Secret, where it is
/// linear in the PersistentVolumes that refer to it.
#[derive(Debug, Default)]
pub(crate) struct Graph {
    pods: HashMap<Key, Pod>,
    /// For each object, the number of pods on each node that refer to it.
    nodes: HashMap<Arc<Vertex>, HashMap<Arc<str>, usize>>,
    volumes: HashMap<String, Volume>,
    /// The PersistentVolumes that refer to each Secret.
    by_secret: HashMap<Key, BTreeSet<String>>,
    /// The objects that name their node directly.
    own: HashMap<Vertex, String>,
}

impl Graph {
    /// Creates an empty graph.
    #[must_use]
    pub(crate) fn new() -> Self {
        Self::default()
    }

    /// Adds or replaces an object of the kinds `Pod`, `PersistentVolume`,
    /// `VolumeAttachment`, `ResourceSlice` and `PodCertificateRequest`. Others are ignored.
    pub(crate) fn put(&mut self, kind: &str, namespace: &str, name: &str, object: &Value) {
        self.remove(kind, namespace, name);
        let spec = &object["spec"];
        let node = text(&spec["nodeName"]);
        match kind {
            "Pod" if !node.is_empty() => self.put_pod(namespace, name, object),
            "PersistentVolume" if spec["claimRef"].is_object() => self.put_volume(name, spec),
            _ => {}
        }
        if let Some(kind) = own_kind(kind).filter(|_| !node.is_empty()) {
            let vertex = (kind, namespace.to_owned(), name.to_owned());
            self.own.insert(vertex, node.to_owned());
        }
    }

    /// Removes an object from the graph.
    pub(crate) fn remove(&mut self, kind: &str, namespace: &str, name: &str) {
        match kind {
            "Pod" => self.remove_pod(namespace, name),
            "PersistentVolume" => self.remove_volume(name),
            _ => {
                if let Some(kind) = own_kind(kind) {
                    let vertex = (kind, namespace.to_owned(), name.to_owned());
                    self.own.remove(&vertex);
                }
            }
        }
    }

    /// Whether the graph links an object to a node.
    pub(super) fn is_on(&self, node: &str, kind: Kind, namespace: &str, name: &str) -> bool {
        let vertex = (kind, namespace.to_owned(), name.to_owned());
        match kind {
            Kind::Attachment | Kind::Slice | Kind::CertificateRequest => {
                self.own.get(&vertex).is_some_and(|own| own == node)
            }
            Kind::Pod => self
                .pods
                .get(&(vertex.1, vertex.2))
                .is_some_and(|pod| *pod.node == *node),
            Kind::Volume => self.is_volume_on(node, name),
            Kind::Secret => {
                let by_pod = self.has(&vertex, node);
                let volumes = || self.by_secret.get(&(vertex.1, vertex.2));
                by_pod
                    || volumes()
                        .is_some_and(|names| names.iter().any(|name| self.is_volume_on(node, name)))
            }
            _ => self.has(&vertex, node),
        }
    }

    fn has(&self, vertex: &Vertex, node: &str) -> bool {
        let nodes = self.nodes.get(vertex);
        nodes.is_some_and(|nodes| nodes.contains_key(node))
    }

    fn is_volume_on(&self, node: &str, name: &str) -> bool {
        self.volumes.get(name).is_some_and(|volume| {
            let (namespace, name) = volume.claim.clone();
            self.has(&(Kind::Claim, namespace, name), node)
        })
    }

    fn put_pod(&mut self, namespace: &str, name: &str, pod: &Value) {
        let spec = &pod["spec"];
        let mut names: Vec<(Kind, String)> = Vec::new();
        let mut add = |kind: Kind, found: Vec<&str>| {
            names.extend(found.into_iter().map(|name| (kind, name.to_owned())));
        };
        // A node can create mirror pods, so they must not grant it access to anything.
        if pod["metadata"]["annotations"].get(MIRROR).is_none() {
            let account = text(&spec["serviceAccountName"]);
            if !account.is_empty() {
                add(Kind::ServiceAccount, vec![account]);
            }
            add(Kind::Secret, secrets(spec));
            add(Kind::ConfigMap, config_maps(spec));
            add(Kind::ResourceClaim, resource_claims(spec, &pod["status"]));
            let claims = claims(name, spec);
            add(Kind::Claim, claims.iter().map(String::as_str).collect());
        }
        let node: Arc<str> = text(&spec["nodeName"]).into();
        let references = names
            .into_iter()
            .map(|(kind, name)| self.link((kind, namespace.to_owned(), name), &node))
            .collect();
        let key = (namespace.to_owned(), name.to_owned());
        self.pods.insert(key, Pod { node, references });
    }

    /// Counts one more reference from a node, and returns the shared copy of the vertex.
    fn link(&mut self, vertex: Vertex, node: &Arc<str>) -> Arc<Vertex> {
        let entry = self.nodes.entry(Arc::new(vertex));
        let shared = entry.key().clone();
        *entry.or_default().entry(node.clone()).or_default() += 1;
        shared
    }

    fn remove_pod(&mut self, namespace: &str, name: &str) {
        let key = (namespace.to_owned(), name.to_owned());
        let Some(Pod { node, references }) = self.pods.remove(&key) else {
            return;
        };
        for vertex in references {
            let Some(nodes) = self.nodes.get_mut(&vertex) else {
                continue;
            };
            if let Some(count) = nodes.get_mut(&node) {
                *count -= 1;
                if *count == 0 {
                    nodes.remove(&node);
                }
            }
            if nodes.is_empty() {
                self.nodes.remove(&vertex);
            }
        }
    }

    fn put_volume(&mut self, name: &str, spec: &Value) {
        let claim = &spec["claimRef"];
        let own = |(namespace, name): (&str, &str)| (namespace.to_owned(), name.to_owned());
        let secrets: Vec<Key> = secrets_of_volume(spec).into_iter().map(own).collect();
        for secret in &secrets {
            let volumes = self.by_secret.entry(secret.clone()).or_default();
            volumes.insert(name.to_owned());
        }
        let claim = own((text(&claim["namespace"]), text(&claim["name"])));
        self.volumes
            .insert(name.to_owned(), Volume { claim, secrets });
    }

    fn remove_volume(&mut self, name: &str) {
        let Some(volume) = self.volumes.remove(name) else {
            return;
        };
        for secret in volume.secrets {
            let Some(volumes) = self.by_secret.get_mut(&secret) else {
                continue;
            };
            volumes.remove(name);
            if volumes.is_empty() {
                self.by_secret.remove(&secret);
            }
        }
    }
}

fn own_kind(kind: &str) -> Option<Kind> {
    match kind {
        "VolumeAttachment" => Some(Kind::Attachment),
        "ResourceSlice" => Some(Kind::Slice),
        "PodCertificateRequest" => Some(Kind::CertificateRequest),
        _ => None,
    }
}
