//! The cluster PKI: certificates and keys, in kubeadm's directory layout.
//!
//! ```text
//! ca.{crt,key} ──────────── apiserver, apiserver-kubelet-client, admin, controller-manager, scheduler, kubelet
//! front-proxy-ca.{crt,key}─ front-proxy-client
//! etcd/ca.{crt,key} ─────── etcd/server, etcd/peer, apiserver-etcd-client
//! sa.{key,pub} ──────────── signs the tokens of service accounts; no certificate
//! ```
//!
//! - [`ensure()`] creates missing certificates and renews expiring ones; valid ones are not touched.
//! - etcd has its own CA: a certificate from the cluster CA must not grant access to the store.
//! - A renewed CA keeps its key, so the certificates that it signed stay valid. A [`Successor`] has a new one.
//! - Directories and files are readable by the owner only; each file is replaced atomically.

mod authority;
mod ensure;
mod error;
mod files;
mod inspect;
mod key;
mod kubeconfig;
mod leaf;
mod names;
mod pair;
mod request;
mod stub;
mod successor;

pub use authority::reissue_ca;
pub use ensure::{Pki, ensure, ensure_with_lifetime};
pub(crate) use error::PemError;
pub use error::PkiError;
pub use inspect::{CertificateInfo, certificate_pem, certificates, is_signed};
pub use key::{generate_key, public_key, to_pkcs8, to_sec1};
pub use kubeconfig::kubeconfig;
pub use names::Names;
pub use pair::Pair;
pub use request::Request;
pub use stub::StubRequest;
pub use successor::{Successor, is_endorsed};

#[cfg(test)]
mod tests;
