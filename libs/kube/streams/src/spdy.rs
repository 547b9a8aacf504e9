//! SPDY/3.1 stream multiplexing, limited to the subset that Kubernetes uses.
//!
//! - The Go implementation at the other end has no flow control: it ignores windows and never sends `WINDOW_UPDATE`. So
//!   this side never waits for a window either. Peers that do track windows get updates as fast as data is consumed.
//! - Buffered data is bounded in both directions ([`crate::pipe`]). So are replies to control frames, against a peer that
//!   sends them and never reads.
//! - At the end the peer closes the connection, once it has read the data in flight: closing it here would discard that.

mod connection;
mod frame;
mod headers;

pub(crate) use connection::{Connection, Role, Stream};

/// A protocol violation, which closes the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Malformed {
    /// A frame is too short for its type.
    #[error("SPDY frame is too short")]
    Short,
    /// A frame or its headers are too long.
    #[error("SPDY frame is too long")]
    TooLong,
    /// The version is not SPDY/3.
    #[error("unsupported SPDY version")]
    Version,
    /// A header block cannot be decompressed.
    #[error("invalid SPDY header block")]
    Headers,
    /// The peer sends many frames that need a reply, and does not read the replies.
    #[error("too many unsent SPDY control frames")]
    Flood,
}

#[cfg(test)]
mod tests;
