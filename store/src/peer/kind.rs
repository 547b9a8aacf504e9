//! Routes each Raft message to the control, append or bulk stream.
//!
//! Messages are opaque except for their first two bytes, which hold the type. Only messages with log entries must stay
//! in order and may be large; that includes proposals that a follower forwards to its leader. Append responses use the
//! append stream too, since the same thread handles both. A large proposal would delay them and all small proposals on a
//! slow link, so it takes the bulk stream.

use crate::raft::BULK_PROPOSAL_BYTES;

/// The streams from one member to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    /// Everything else: small, and must never wait behind large ones.
    Control,
    /// Log entries, in order, and their responses.
    Append,
    /// Large forwarded proposals.
    Bulk,
}

/// The protobuf tag of field 1, a varint.
const TYPE_KEY: u8 = 1 << 3;
/// The types of messages with log entries.
const TYPE_PROPOSE: u8 = 2;
const TYPE_APPEND: u8 = 3;
/// The type of an append response.
const TYPE_APPENDED: u8 = 4;

impl Kind {
    /// The stream of an encoded message.
    pub(super) fn of(message: &[u8]) -> Self {
        match message {
            [TYPE_KEY, TYPE_PROPOSE, ..] if message.len() >= BULK_PROPOSAL_BYTES => Self::Bulk,
            [TYPE_KEY, TYPE_PROPOSE | TYPE_APPEND | TYPE_APPENDED, ..] => Self::Append,
            _ => Self::Control,
        }
    }

    /// The name etcd's log has for a stream of this kind.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Control => "stream Message",
            Self::Append => "stream MsgApp v2",
            Self::Bulk => "pipeline",
        }
    }

    /// The value in the handshake metadata.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Control => "control",
            Self::Append => "append",
            Self::Bulk => "bulk",
        }
    }

    /// Parses [`Self::as_str`]; the default is the control stream.
    pub(super) fn parse(as_str: Option<&str>) -> Self {
        match as_str {
            Some("append") => Self::Append,
            Some("bulk") => Self::Bulk,
            _ => Self::Control,
        }
    }
}

#[cfg(test)]
mod tests;
