//! The etcd storage layer. It uses only the generated gRPC client, so the backend can be the in-process store, a
//! remote one, or a real etcd.
//!
//! ```text
//! verb ─ unstructured object ─▶ encode (k8s\0 protobuf, or JSON) ─▶ keys ─▶ store (Txn) ─▶ etcd
//! etcd ─ watch ─▶ cache/reflector ─▶ decode ─▶ cache (JSON bytes) ─▶ verb
//! ```

mod batching;
pub(crate) mod claim_templates;
pub mod encoding;
mod encryption;
pub mod keys;
mod leases;
mod queues;
mod quota_batch;
pub mod route;
mod store;
mod streams;
pub(crate) mod timings;

pub(crate) use encryption::{Encryption, EncryptionError};
pub use encryption::{decrypt_all, encrypt_all};
pub use leases::Leases;
pub(crate) use queues::{Queues, Turn};
pub(crate) use quota_batch::QuotaBatches;
pub(crate) use store::is_store_full;
pub use store::{Current, Lost, Route, Store};
pub(crate) use store::{Outcome, StoreError, Stored};
pub use streams::{Change, Watching};
pub(crate) use streams::{ProgressRequester, WatchBatch};
pub(crate) use streams::{Transition, Transitions};
