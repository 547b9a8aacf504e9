//! Validation of the kinds of `certificates.k8s.io`.

pub(super) mod bundle;
mod issued;
pub(super) mod key_pair;
pub(super) mod pod_request;
pub(super) mod request;
mod x509;
