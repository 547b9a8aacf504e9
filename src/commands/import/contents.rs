//! What an import needs to know of the cluster in an etcd snapshot. Of most keys only the name is held in memory.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use apiserver::storage::encoding;
use bytes::Bytes;
use serde_json::Value;
use store::snapshot::Import;

use crate::state::cluster_record::{self, ClusterRecord};
use crate::state::settings::encryption;

/// kubeadm's record of its ClusterConfiguration.
pub(super) const KUBEADM_CONFIG: &str = "/registry/configmaps/kube-system/kubeadm-config";
/// The API server's record of its client CAs.
pub(super) const AUTHENTICATION: &str =
    "/registry/configmaps/kube-system/extension-apiserver-authentication";
pub(super) const SERVICE_CIDR: &str = "/registry/servicecidrs/kubernetes";
pub(super) const API_SERVICE: &str = "/registry/services/specs/default/kubernetes";
/// The prefix of Nodes.
pub(super) const NODES: &str = "/registry/minions/";
const SYSTEM_PODS: &str = "/registry/pods/kube-system/";
const DNS_SERVICE: &str = "/registry/services/specs/kube-system/kube-dns";
/// The prefixes of the keys whose values are needed.
const DECODED: [&str; 8] = [
    cluster_record::KEY,
    KUBEADM_CONFIG,
    AUTHENTICATION,
    SERVICE_CIDR,
    API_SERVICE,
    NODES,
    SYSTEM_PODS,
    DNS_SERVICE,
];
/// The add-ons' objects that have no owner. The garbage collector deletes the rest.
const ADDONS: [&str; 4] = [
    "/registry/daemonsets/kube-system/kube-proxy",
    "/registry/deployments/kube-system/coredns",
    "/registry/services/endpoints/kube-system/kube-dns",
    DNS_SERVICE,
];
/// The API groups in which CNI plugins have network policies of their own.
const PLUGIN_GROUPS: [&str; 5] = [
    "cilium.io",
    "crd.antrea.io",
    "crd.projectcalico.org",
    "policy.networking.k8s.io",
    "projectcalico.org",
];
const CONTROL_PLANE: [&str; 4] = [
    "etcd",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
];

/// The keys that exist at the snapshot's revision.
pub(super) struct Contents(BTreeMap<String, Stored>);

enum Stored {
    /// With this provider, version and key name, as in `aescbc:v1:key1`.
    Encrypted(String),
    Needed(Bytes),
    Other,
}

impl Contents {
    pub(super) fn read(database: &Import) -> anyhow::Result<Self> {
        let mut keys = BTreeMap::new();
        for record in database.records() {
            let record = record?;
            let pair = record.decode()?;
            let key = String::from_utf8_lossy(&pair.key).into_owned();
            if record.tombstone || key.is_empty() {
                keys.remove(&key);
                continue;
            }
            let stored = match pair.value.strip_prefix(encryption::PREFIX) {
                Some(rest) => {
                    let names = rest.split(|byte| *byte == b':').take(3);
                    Stored::Encrypted(Vec::from_iter(names.map(String::from_utf8_lossy)).join(":"))
                }
                None if DECODED.iter().any(|prefix| key.starts_with(prefix)) => {
                    Stored::Needed(Bytes::copy_from_slice(&pair.value))
                }
                None => Stored::Other,
            };
            keys.insert(key, stored);
        }
        ensure!(
            keys.contains_key("/registry/namespaces/kube-system"),
            "the snapshot holds no Kubernetes cluster under /registry"
        );
        Ok(Self(keys))
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    /// The object at a key; null if it is missing or cannot be read.
    pub(super) fn object(&self, key: &str) -> Value {
        match self.0.get(key) {
            Some(Stored::Needed(value)) => encoding::decode(value).unwrap_or_default(),
            _ => Value::Null,
        }
    }

    /// The keys with a prefix, and their objects.
    pub(super) fn objects(&self, prefix: &str) -> impl Iterator<Item = (&str, Value)> {
        let keys = self.0.keys().filter(move |key| key.starts_with(prefix));
        keys.map(|key| (&**key, self.object(key)))
    }

    /// The cluster's record, which only a cluster that Pintle has run has.
    pub(super) fn record(&self) -> Option<ClusterRecord> {
        match self.0.get(cluster_record::KEY)? {
            Stored::Needed(value) => serde_json::from_slice(value).ok(),
            _ => None,
        }
    }

    /// Whether there are network policies that the built-in network would not enforce.
    pub(super) fn has_plugin_policies(&self) -> bool {
        self.0.keys().any(|key| {
            let mut parts = key.split('/').skip(2);
            let (group, resource) = (parts.next(), parts.next());
            group.is_some_and(|it| PLUGIN_GROUPS.contains(&it))
                && resource.is_some_and(|it| it.ends_with("networkpolicies"))
        })
    }

    /// The encryption keys that are in use, as in `aescbc:v1:key1`.
    pub(super) fn encryption_keys(&self) -> BTreeSet<&str> {
        let names = self.0.values().filter_map(|stored| match stored {
            Stored::Encrypted(name) => Some(&**name),
            _ => None,
        });
        names.collect()
    }

    /// The keys of the mirror pods of kubeadm's control plane, which no kubelet would update or delete any more.
    pub(super) fn control_plane_pods(&self) -> Vec<&str> {
        let pods = self.objects(SYSTEM_PODS).filter(|(_, pod)| {
            let (annotations, labels) =
                (&pod["metadata"]["annotations"], &pod["metadata"]["labels"]);
            annotations["kubernetes.io/config.mirror"].is_string()
                && CONTROL_PLANE
                    .iter()
                    .any(|name| labels["component"] == *name)
        });
        pods.map(|(key, _)| key).collect()
    }

    /// The keys of CoreDNS and kube-proxy, with the allocation of the DNS Service's address.
    pub(super) fn addons(&self) -> Vec<&str> {
        let service = self.object(DNS_SERVICE);
        let address = service["spec"]["clusterIP"].as_str().unwrap_or_default();
        let allocation = format!("/registry/ipaddresses/{address}");
        let keys = ADDONS.into_iter().chain([&*allocation]);
        let found = keys.filter_map(|key| self.0.get_key_value(key));
        found.map(|(key, _)| &**key).collect()
    }
}
