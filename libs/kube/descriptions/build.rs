//! Build script that extracts the OpenAPI descriptions from the schemas in `k8s-openapi`. The output is compressed JSON:
//! an object per type that maps field names to descriptions, with the type's own description under `""`.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::PathBuf;

use flate2::Compression;
use flate2::write::DeflateEncoder;
use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde_json::Value;

/// Registers kinds with the schema generator, which finds their nested types.
macro_rules! name {
    ($generator:ident: $($($step:ident)::+::{$($kind:ident),+};)+) => {
        $({
            use k8s_openapi::$($step)::+ as of;
            $(let _ = $generator.subschema_for::<of::$kind>();)+
        })+
    };
}

#[rustfmt::skip]
fn name_all(generator: &mut SchemaGenerator) {
    name! { generator:
        api::admissionregistration::v1::{MutatingAdmissionPolicy, MutatingAdmissionPolicyBinding, MutatingWebhookConfiguration, ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding, ValidatingWebhookConfiguration};
        api::apps::v1::{ControllerRevision, DaemonSet, Deployment, ReplicaSet, StatefulSet};
        api::authentication::v1::{SelfSubjectReview, TokenRequest, TokenReview};
        api::authorization::v1::{LocalSubjectAccessReview, SelfSubjectAccessReview, SelfSubjectRulesReview, SubjectAccessReview};
        api::autoscaling::v1::{HorizontalPodAutoscaler, Scale};
        api::autoscaling::v2::{HorizontalPodAutoscaler};
        api::batch::v1::{CronJob, Job};
        api::certificates::v1::{CertificateSigningRequest, ClusterTrustBundle, PodCertificateRequest};
        api::coordination::v1::{Lease};
        api::core::v1::{Binding, ComponentStatus, ConfigMap, Endpoints, Event, LimitRange, Namespace, Node, PersistentVolume, PersistentVolumeClaim, Pod, PodTemplate, ReplicationController, ResourceQuota, Secret, Service, ServiceAccount};
        api::discovery::v1::{EndpointSlice};
        api::events::v1::{Event};
        api::flowcontrol::v1::{FlowSchema, PriorityLevelConfiguration};
        api::networking::v1::{IPAddress, Ingress, IngressClass, NetworkPolicy, ServiceCIDR};
        api::node::v1::{RuntimeClass};
        api::policy::v1::{Eviction, PodDisruptionBudget};
        api::rbac::v1::{ClusterRole, ClusterRoleBinding, Role, RoleBinding};
        api::resource::v1::{DeviceClass, DeviceTaintRule, ResourceClaim, ResourceClaimTemplate, ResourceSlice};
        api::scheduling::v1::{PriorityClass};
        api::storage::v1::{CSIDriver, CSINode, CSIStorageCapacity, StorageClass, VolumeAttachment, VolumeAttributesClass};
        api::storagemigration::v1::{StorageVersionMigration};
        apiextensions_apiserver::pkg::apis::apiextensions::v1::{CustomResourceDefinition};
        apimachinery::pkg::apis::meta::v1::{DeleteOptions, Status};
        kube_aggregator::pkg::apis::apiregistration::v1::{APIService};
    }
}

/// The descriptions of a type and its fields.
fn texts(schema: &Value) -> BTreeMap<&str, &str> {
    let fields = schema["properties"].as_object().into_iter().flatten();
    let fields = fields.map(|(name, field)| (name.as_str(), &field["description"]));
    let all = fields.chain([("", &schema["description"])]);
    all.filter_map(|(name, text)| Some((name, text.as_str()?)))
        .collect()
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    let mut generator = SchemaSettings::draft07().into_generator();
    name_all(&mut generator);
    let types = generator.definitions();
    let texts: BTreeMap<&str, _> = types
        .iter()
        .map(|(name, schema)| (name.as_str(), texts(schema)))
        .collect();
    let file = PathBuf::from(std::env::var("OUT_DIR")?).join("descriptions");
    let mut encoder = DeflateEncoder::new(std::fs::File::create(file)?, Compression::best());
    encoder.write_all(&serde_json::to_vec(&texts)?)?;
    encoder.finish()?;
    Ok(())
}
