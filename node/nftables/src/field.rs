//! Packet fields that nftables rules can match or look up, and the expressions that load them into registers.

use crate::Expression;
use crate::expression::{CtKey, FibKey, Header, MetaKey, Register};

/// Something of a packet, of its connection, or chance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    /// `ip saddr`
    Ip4Source,
    /// `ip daddr`
    Ip4Destination,
    /// `ip6 saddr`
    Ip6Source,
    /// `ip6 daddr`
    Ip6Destination,
    /// `th sport`
    SourcePort,
    /// `th dport`
    DestinationPort,
    /// `meta l4proto`
    Protocol,
    /// `meta nfproto`: 2 for IPv4, 10 for IPv6; wanted in tables of [`crate::Family::Inet`].
    Family,
    /// `meta mark`
    Mark,
    /// `iifname`
    InputInterface,
    /// `oifname`
    OutputInterface,
    /// `ct state`, see [`Self::NEW`] and its like.
    State,
    /// `ct status`, see [`Self::DNAT`].
    Status,
    /// `ct mark`
    ConnectionMark,
    /// `ct original ip daddr`: where an IPv4 connection went before NAT.
    OriginalDestination4,
    /// `ct original ip6 daddr`
    OriginalDestination6,
    /// `ct original proto-dst`: the port before NAT.
    OriginalPort,
    /// `fib saddr type`, see [`Self::LOCAL`].
    SourceKind,
    /// `fib daddr type`
    DestinationKind,
    /// `numgen random mod n`
    Random(u32),
    /// `numgen inc mod n`
    Turn(u32),
}

impl Field {
    /// The bit in [`Field::State`] of connections that are known in both directions.
    pub const ESTABLISHED: u32 = 2;
    /// The bit of connections that belong to a known one.
    pub const RELATED: u32 = 4;
    /// The bit of connections that begin.
    pub const NEW: u32 = 8;
    /// The bit in [`Field::Status`] of connections whose destination was changed.
    pub const DNAT: u32 = 32;
    /// The kind of addresses of this host (`RTN_LOCAL`).
    pub const LOCAL: u32 = 2;

    /// Bytes it takes in a register.
    #[must_use]
    pub fn length(self) -> usize {
        match self {
            Self::Protocol | Self::Family => 1,
            Self::SourcePort | Self::DestinationPort | Self::OriginalPort => 2,
            Self::Ip6Source
            | Self::Ip6Destination
            | Self::OriginalDestination6
            | Self::InputInterface
            | Self::OutputInterface => 16,
            _ => 4,
        }
    }

    /// The expression that loads it.
    #[must_use]
    pub fn load(self, to: Register) -> Expression {
        let network = |offset| Expression::Payload {
            to,
            header: Header::Network,
            offset,
            length: self.length(),
        };
        let transport = |offset| Expression::Payload {
            to,
            header: Header::Transport,
            offset,
            length: self.length(),
        };
        let meta = |key| Expression::Meta { to, key };
        let ct = |key| Expression::Ct {
            to,
            key,
            original: false,
        };
        let original = |key| Expression::Ct {
            to,
            key,
            original: true,
        };
        match self {
            Self::Ip4Source => network(12),
            Self::Ip4Destination => network(16),
            Self::Ip6Source => network(8),
            Self::Ip6Destination => network(24),
            Self::SourcePort => transport(0),
            Self::DestinationPort => transport(2),
            Self::Protocol => meta(MetaKey::Protocol),
            Self::Family => meta(MetaKey::Family),
            Self::Mark => meta(MetaKey::Mark),
            Self::InputInterface => meta(MetaKey::InputInterface),
            Self::OutputInterface => meta(MetaKey::OutputInterface),
            Self::State => ct(CtKey::State),
            Self::Status => ct(CtKey::Status),
            Self::ConnectionMark => ct(CtKey::Mark),
            Self::OriginalDestination4 => original(CtKey::Destination4),
            Self::OriginalDestination6 => original(CtKey::Destination6),
            Self::OriginalPort => original(CtKey::DestinationPort),
            Self::SourceKind => Expression::Fib {
                to,
                of: FibKey::Source,
            },
            Self::DestinationKind => Expression::Fib {
                to,
                of: FibKey::Destination,
            },
            Self::Random(modulus) => Expression::Number {
                to,
                modulus,
                random: true,
            },
            Self::Turn(modulus) => Expression::Number {
                to,
                modulus,
                random: false,
            },
        }
    }
}
