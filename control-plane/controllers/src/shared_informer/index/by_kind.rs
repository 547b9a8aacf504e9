//! The lookups of particular kinds. All return objects by namespace and name.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use reconcile::informer::Key;

use super::terms::{Term, match_labels};
use crate::object::Object;
use crate::pod_summary::PodSummary;
use crate::shared_informer::SharedInformer;

impl SharedInformer<PodSummary> {
    /// The pods that are bound to a node.
    pub(crate) fn on_node(&self, node: &str) -> Vec<Arc<PodSummary>> {
        self.with_any([Term::Node(node)])
    }

    /// The pods that a Service's selector matches.
    pub(crate) fn selected_by(
        &self,
        namespace: &str,
        selector: &BTreeMap<String, String>,
    ) -> Vec<Arc<PodSummary>> {
        let labels = selector.iter();
        self.labeled(namespace, labels.map(|(key, value)| (&**key, &**value)))
    }

    /// The pods that have a volume with a PVC.
    pub(crate) fn with_claims(&self) -> Vec<Arc<PodSummary>> {
        self.with_any([Term::AnyClaim])
    }

    /// The pods that have a ResourceClaim.
    pub(crate) fn with_device_claims(&self, namespace: &str) -> Vec<Arc<PodSummary>> {
        self.with_any([Term::AnyDeviceClaim(namespace)])
    }
}

impl SharedInformer<PersistentVolumeClaim> {
    /// The PVCs with this `volumeName`, which may be empty.
    pub(crate) fn of_volume(&self, name: &str) -> Vec<Arc<PersistentVolumeClaim>> {
        self.with_any([Term::Volume(name)])
    }

    /// The PVCs whose name up to its last hyphen is one of these.
    pub(crate) fn with_stems(
        &self,
        namespace: &str,
        stems: &BTreeSet<String>,
    ) -> Vec<Arc<PersistentVolumeClaim>> {
        self.with_any(stems.iter().map(|stem| Term::Stem(namespace, stem)))
    }
}

impl SharedInformer<PersistentVolume> {
    /// The PVs whose `claimRef` is unset or names a PVC.
    pub(crate) fn open_to(&self, claim: &Key) -> Vec<Arc<PersistentVolume>> {
        self.with_any([Term::Claim(&claim.namespace, &claim.name), Term::NoClaim])
    }
}

impl<K: Object> SharedInformer<K> {
    /// The pods or PVs that name a PVC.
    pub(crate) fn of_claim(&self, claim: &Key) -> Vec<Arc<K>> {
        self.with_any([Term::Claim(&claim.namespace, &claim.name)])
    }

    /// The Services or PDBs whose selector matches a pod, apart from `matchExpressions`.
    pub(crate) fn selecting(&self, pod: &PodSummary) -> Vec<Arc<K>> {
        let required = pod.labels.iter().map(Some).chain([None]);
        let mut found = self.with_any(required.map(|label| Term::Selector(&pod.namespace, label)));
        found.retain(|object| {
            let mut required = match_labels(&**object).into_iter().flatten();
            required.all(|(key, value)| pod.labels.get(key) == Some(value))
        });
        found
    }
}
