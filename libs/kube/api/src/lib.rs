//! The Kubernetes API machinery, without I/O: schemas, codecs, defaulting, validation, patches, selectors and
//! discovery.
//!
//! Objects are unstructured ([`serde_json::Value`], called trees here). One table per type ([`schema`]) says what
//! its fields are and how they are encoded, merged and defaulted, for built-in kinds and custom resources alike.

// The modules by layer, from the top. Each imports only from the layers below its own.

// Features that combine the lower layers.
pub mod apply;
pub mod crd;
pub mod openapi;
pub mod quota;

// Validation of built-in kinds.
pub mod validate;

// Operations on whole objects.
pub mod columns;
pub mod cron;
pub mod discovery;
pub mod patch;
pub mod versions;

// Codecs, defaults and resource totals.
pub mod defaults;
pub mod pod_resources;
pub mod wire;

// Values with Kubernetes' semantics.
mod go;
pub mod resource_list;
pub mod resources;
pub mod selector;
pub mod semantic;
pub mod toleration;

// Foundations.
pub mod balancer;
pub mod image;
pub mod ingress;
pub mod outline;
pub mod pem;
pub mod quantity;
pub mod regexp;
pub mod schema;
pub mod status;
pub mod sysctls;
pub mod unstructured;
pub mod version;
