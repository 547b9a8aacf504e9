//! The Kubernetes API machinery, without I/O: schemas, codecs, defaulting, validation, patches, selectors and
//! discovery.
//!
//! Objects are unstructured ([`serde_json::Value`], called trees here). One table per type ([`schema`]) says what
//! its fields are and how they are encoded, merged and defaulted, for built-in kinds and custom resources alike.

pub mod apply;
pub mod columns;
pub mod crd;
pub mod cron;
pub mod defaults;
mod deprecated;
pub mod discovery;

mod go;
pub mod ingress;
pub mod openapi;
pub mod patch;
pub mod pod_resources;
pub mod quantity;
pub mod quota;
pub mod regexp;
pub mod resource_list;
pub mod resources;
pub mod schema;
pub mod selector;
pub mod semantic;
pub mod status;
pub mod toleration;
pub mod validate;
pub mod versions;
pub mod wire;
