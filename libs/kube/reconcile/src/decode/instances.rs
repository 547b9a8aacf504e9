//! Compiles the decoders and encoders of the kinds that several components use, once for all of them.
//!
//! A generic function is compiled in each crate that uses it, unless a dependency has the same instance and either the
//! function is `#[inline(never)]` or the build is unoptimized. A pod's decoder consists of some thousand functions.

use k8s_openapi::api::apps::v1::{ReplicaSet, StatefulSet};
use k8s_openapi::api::certificates::v1::CertificateSigningRequest;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{
    ConfigMap, Namespace, Node, PersistentVolume, PersistentVolumeClaim, Pod,
    ReplicationController, Secret, Service,
};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::storage::v1::{CSIDriver, StorageClass};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Result;

#[expect(dead_code, reason = "a static is compiled even if it is unused")]
static INSTANCES: &[fn(&str) -> Result<()>] = &[
    instantiate::<CertificateSigningRequest>,
    instantiate::<ConfigMap>,
    instantiate::<CSIDriver>,
    instantiate::<EndpointSlice>,
    instantiate::<Lease>,
    instantiate::<Namespace>,
    instantiate::<Node>,
    instantiate::<PersistentVolume>,
    instantiate::<PersistentVolumeClaim>,
    instantiate::<Pod>,
    instantiate::<PodDisruptionBudget>,
    instantiate::<ReplicaSet>,
    instantiate::<ReplicationController>,
    instantiate::<Secret>,
    instantiate::<Service>,
    instantiate::<StatefulSet>,
    instantiate::<StorageClass>,
];

fn instantiate<K: DeserializeOwned + Serialize>(text: &str) -> Result<()> {
    let object: K = super::object(text)?;
    // An optimized build would not share these.
    if cfg!(debug_assertions) {
        serde_json::to_vec(&object)?;
        serde_json::from_value::<K>(serde_json::to_value(&object)?)?;
    }
    Ok(())
}
