//! Packet fields that nftables rules can match or look up, and the expressions that load them into registers.

use crate::Expression;
use crate::expression::{CtKey, FibKey, Header, MetaKey, Register};

/// A value that a rule can match: a packet or conntrack field, or a generated number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    /// `ether saddr`
    SourceMac,
    /// `ether type`
    EtherType,
    /// `arp saddr ip`
    ArpSender,
    /// `icmpv6 taddr`: the address that a neighbor advertisement is about.
    NeighborTarget,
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
    /// `meta nfproto`: 2 for IPv4, 10 for IPv6; needed in tables of [`crate::Family::Inet`].
    Family,
    /// `meta mark`
    Mark,
    /// `iifname`
    InputInterface,
    /// `oifname`
    OutputInterface,
    /// `ct state`, with bits such as [`Self::NEW`].
    State,
    /// `ct status`, see [`Self::DNAT`].
    Status,
    /// `ct mark`
    ConnectionMark,
    /// `ct original ip daddr`: the IPv4 destination before NAT.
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
    /// The source address in the given IP family.
    #[must_use]
    pub fn source(ipv6: bool) -> Self {
        if ipv6 {
            Self::Ip6Source
        } else {
            Self::Ip4Source
        }
    }

    /// The destination address in the given IP family.
    #[must_use]
    pub fn destination(ipv6: bool) -> Self {
        if ipv6 {
            Self::Ip6Destination
        } else {
            Self::Ip4Destination
        }
    }

    /// `established` in [`Field::State`].
    pub const ESTABLISHED: u32 = 2;
    /// `related` in [`Field::State`].
    pub const RELATED: u32 = 4;
    /// `new` in [`Field::State`].
    pub const NEW: u32 = 8;
    /// `dnat` in [`Field::Status`].
    pub const DNAT: u32 = 32;
    /// The type of local addresses (`RTN_LOCAL`).
    pub const LOCAL: u32 = 2;

    /// Its size in a register, in bytes.
    #[must_use]
    pub fn length(self) -> usize {
        match self {
            Self::Protocol | Self::Family => 1,
            Self::SourcePort | Self::DestinationPort | Self::OriginalPort | Self::EtherType => 2,
            Self::SourceMac => 6,
            Self::Ip6Source
            | Self::Ip6Destination
            | Self::OriginalDestination6
            | Self::NeighborTarget
            | Self::InputInterface
            | Self::OutputInterface => 16,
            _ => 4,
        }
    }

    /// The expression that loads it.
    #[must_use]
    pub fn load(self, to: Register) -> Expression {
        let link = |offset| Expression::Payload {
            to,
            header: Header::Link,
            offset,
            length: self.length(),
        };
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
            Self::SourceMac => link(6),
            Self::EtherType => link(12),
            Self::ArpSender => network(14),
            Self::NeighborTarget => transport(8),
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
