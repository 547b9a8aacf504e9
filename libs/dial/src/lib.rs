//! Client dialer for servers that speak the etcd API.
//!
//! ```text
//! endpoint ─▶ Target ─ dial ─ TLS ─ preface ─▶ Connection (a gRPC channel)
//! ```
//!
//! An endpoint is `host:port`, `http://host:port`, `https://host:port`, `unix:path`, `unix://path` or
//! the same with `unixs`. An endpoint does not decide on TLS by itself: as in etcd's client, the
//! first endpoint decides for all. Error messages match those of the Go client.

mod connection;
mod error;
pub mod http;
pub mod preface;
pub mod srv;
mod target;
pub mod tcp;

pub use connection::{Connection, Pings, peer};
pub use error::Error;
pub use target::{Stream, Target};

use std::io;

/// Go's message for an OS error, such as `connection refused`.
#[must_use]
pub fn os_error(error: &io::Error) -> String {
    let text = error.to_string();
    let text = text.split(" (os error").next().unwrap_or_default();
    let mut letters = text.chars();
    match letters.next() {
        Some(first) => first.to_lowercase().chain(letters).collect(),
        None => String::new(),
    }
}
