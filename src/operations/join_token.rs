//! Join tokens: their text format, their API objects, and the encrypted cluster files of a server token.
//!
//! A join token ([`mod@format`]) wraps a Kubernetes bootstrap token with the servers' URLs and a pin of the CA.

pub(crate) mod format;
pub(crate) mod objects;
pub(crate) mod sealed;
