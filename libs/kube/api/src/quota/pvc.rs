//! Quota usage of PersistentVolumeClaims (PVCs): their count and size, in total and by StorageClass.

use serde_json::Value;

use super::evaluator::count;
use crate::quantity::Quantity;
use crate::resource_list::{self, ResourceList};
use crate::unstructured::text;

const COUNT: &str = "count/persistentvolumeclaims";
const CLAIMS: &str = "persistentvolumeclaims";
const STORAGE: &str = "requests.storage";
/// The annotation that preceded `spec.storageClassName`.
const CLASS_ANNOTATION: &str = "volume.beta.kubernetes.io/storage-class";
/// Separates the name of a StorageClass from the resource that is tracked for it.
const OF_CLASS: &str = ".storageclass.storage.k8s.io/";

/// The StorageClass of a PVC; the beta annotation takes precedence over the field.
#[must_use]
pub fn storage_class(claim: &Value) -> &str {
    let annotation = claim["metadata"]["annotations"][CLASS_ANNOTATION].as_str();
    annotation.unwrap_or(text(&claim["spec"]["storageClassName"]))
}

/// Whether PVCs consume the quota resource `name`.
pub(super) fn tracks(name: &str) -> bool {
    let of_class = |what: &str| {
        let class = name.strip_suffix(what);
        class.is_some_and(|class| class.ends_with(OF_CLASS))
    };
    [COUNT, CLAIMS, STORAGE].contains(&name) || of_class(CLAIMS) || of_class(STORAGE)
}

/// The usage of a PVC.
pub(super) fn usage(claim: &Value) -> ResourceList {
    let mut used = ResourceList::new();
    let class = storage_class(claim);
    let mut add = |name: &str, amount: &Quantity| {
        used.insert(name.to_owned(), amount.clone());
        if !class.is_empty() && name != COUNT {
            used.insert(format!("{class}{OF_CLASS}{name}"), amount.clone());
        }
    };
    add(COUNT, &count(1));
    add(CLAIMS, &count(1));
    if let Some(size) = size(claim) {
        add(STORAGE, &size);
    }
    used
}

/// The larger of the requested and the allocated size, in whole bytes.
fn size(claim: &Value) -> Option<Quantity> {
    let requested = &claim["spec"]["resources"]["requests"]["storage"];
    let requested = round_up(resource_list::quantity(requested)?);
    let allocated = &claim["status"]["allocatedResources"]["storage"];
    match resource_list::quantity(allocated) {
        Some(allocated) if allocated > requested => Some(round_up(allocated)),
        _ => Some(requested),
    }
}

fn round_up(size: Quantity) -> Quantity {
    let whole = Quantity::new(size.value(), size.format());
    if whole > size { whole } else { size }
}
