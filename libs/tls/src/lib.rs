//! TLS on rustls, with etcd's behavior and error messages.
//!
//! ```text
//! Settings ─┬─▶ Server: accept ─ handshake ─ names (SAN) ─ revoked (CRL) ─▶ stream
//!           └─▶ Client: connect ─ handshake ─▶ stream
//! ```
//!
//! - Certificates and keys ([`keys`]) and CRLs ([`revoked`]) are reloaded when their files change; CA bundles are read
//!   once, as in etcd.
//! - [`verify`] checks the remote side's chain and allowed names. A peer listener also checks that the SANs of a client
//!   certificate cover the client's address ([`names`]).
//! - Certificates and keys in forms that Go accepts and rustls does not: [`chain`], [`curves`].
//! - Cipher suites have Go's names ([`suites`]).
//! - [`HttpsOptions`] configures an HTTP client of another crate with the same rules.
//! - [`self_signed`] generates the certificates for `--auto-tls`.

// The modules by layer, from the top. None imports from a layer above its own.

// The ends of a connection, and their setup.
mod client;
pub mod deferred;
mod https;
pub mod self_signed;
mod server;

// The checks of a peer's certificate.
mod chain;
mod names;
mod optional_client_cert;
mod revoked;
mod verify;

// Keys and CA bundles from files.
mod files;
mod keys;
mod trusted;

// Algorithms and settings.
mod curves;
mod p521;
mod provider;
mod settings;
mod signature;
mod suites;

// Foundations.
mod error;
mod first_request;

pub use chain::is_client_of;
pub use client::{Client, ClientStream, Trust};
pub use error::{Error, Rejected, go_error_text};
pub use first_request::FirstRequest;
pub use https::HttpsOptions;
pub use names::common_name_in;
pub use server::{Server, ServerStream};
pub use settings::{Allowed, Settings, Version};
pub use suites::{Suite, is_known_but_not_offered, parse_suites};
pub use trusted::failed_reloads;

#[cfg(test)]
mod tests;
