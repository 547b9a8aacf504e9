//! SPDY/3.1: many streams on one connection, as far as Kubernetes uses it.
//!
//! - Go's implementation, which is at the other end, keeps no windows: it sends without having been told that
//!   it may, and never tells that others may. So nothing here waits for a window either. Whoever does keep them
//!   is told that there is room as fast as bytes are taken.
//! - What waits is bounded in both directions ([`crate::pipe`]); so are answers to frames, for a peer that asks
//!   and never reads.
//! - After the end the other side closes the connection, once it has read what is on its way: closing here would
//!   take that from it.

mod connection;
mod frame;
mod headers;

pub(crate) use connection::{Connection, Role, Stream};

/// Why what comes cannot be read. The connection ends by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Malformed {
    /// A frame is too short for what it is.
    #[error("SPDY frame is too short")]
    Short,
    /// A frame or its headers are too long.
    #[error("SPDY frame is too long")]
    TooLong,
    /// It is no SPDY/3.
    #[error("unsupported SPDY version")]
    Version,
    /// They cannot be unpacked.
    #[error("invalid SPDY header block")]
    Headers,
    /// Many frames that ask for an answer, and nobody reads the answers.
    #[error("too many unsent SPDY control frames")]
    Flood,
}

#[cfg(test)]
mod tests;
