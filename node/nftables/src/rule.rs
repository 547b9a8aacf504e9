//! A builder for nftables rules, from matches and actions.

use std::net::SocketAddr;
use std::time::Duration;

use crate::expression::{Change, Comparison, Epilogue, Header, LookupResult, Prologue};
use crate::{Expression, Field, Prefix, Register, SetUse, Value, Verdict};

/// The register for expressions that need only one.
const FIRST: Register = Register(0);
/// The offset of the flags in a TCP header, and the SYN flag.
const TCP_FLAGS: u32 = 13;
const SYN: u8 = 2;

/// A rule: matches, then statements, in the order of the builder calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rule {
    pub(crate) prologue: Option<Prologue>,
    pub(crate) steps: Vec<Expression>,
    pub(crate) epilogue: Option<Epilogue>,
    pub(crate) comment: String,
}

/// Matches.
impl Rule {
    /// A rule that matches every packet.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// A rule that matches the packets of the side that opened their connection.
    #[must_use]
    pub fn original_direction() -> Self {
        Self::starting_with(Prologue::Direction, 0_u8.into())
    }

    /// A rule that matches the packets of a user's open sockets.
    #[must_use]
    pub fn of_user(uid: u32) -> Self {
        Self::starting_with(Prologue::SocketUser, uid.into())
    }

    fn starting_with(prologue: Prologue, value: Value) -> Self {
        let rule = Self {
            prologue: Some(prologue),
            ..Self::default()
        };
        rule.step(Expression::Compare {
            from: FIRST,
            by: Comparison::Equal,
            value,
        })
    }

    /// Sets the comment that `nft list` shows, truncated to 127 bytes.
    #[must_use]
    pub fn comment(mut self, text: impl Into<String>) -> Self {
        self.comment = text.into();
        self
    }

    /// Appends a raw expression.
    #[must_use]
    pub fn step(mut self, step: Expression) -> Self {
        self.steps.push(step);
        self
    }

    /// Matches if a field equals a value.
    #[must_use]
    pub fn is(self, field: Field, value: impl Into<Value>) -> Self {
        self.compare(field, Comparison::Equal, value)
    }

    /// Matches if a field differs from a value.
    #[must_use]
    pub fn is_not(self, field: Field, value: impl Into<Value>) -> Self {
        self.compare(field, Comparison::Different, value)
    }

    /// Matches if the comparison of a field with a value holds.
    #[must_use]
    pub fn compare(self, field: Field, by: Comparison, value: impl Into<Value>) -> Self {
        let value = value.into();
        self.step(field.load(FIRST)).step(Expression::Compare {
            from: FIRST,
            by,
            value,
        })
    }

    /// Matches if a bitmask field (mark, state, status) has any of these bits.
    #[must_use]
    pub fn has(self, field: Field, bits: u32) -> Self {
        self.bits(field, bits, Comparison::Different)
    }

    /// Matches if a bitmask field has none of these bits.
    #[must_use]
    pub fn lacks(self, field: Field, bits: u32) -> Self {
        self.bits(field, bits, Comparison::Equal)
    }

    fn bits(self, field: Field, bits: u32, by: Comparison) -> Self {
        self.step(field.load(FIRST))
            .step(Expression::Bits {
                of: FIRST,
                mask: bits.into(),
                xor: 0_u32.into(),
            })
            .step(Expression::Compare {
                from: FIRST,
                by,
                value: 0_u32.into(),
            })
    }

    /// Matches a source in a CIDR.
    #[must_use]
    pub fn from(self, network: &Prefix) -> Self {
        self.within(Field::source(network.is_ipv6()), network, Comparison::Equal)
    }

    /// Matches a source outside a CIDR.
    #[must_use]
    pub fn not_from(self, network: &Prefix) -> Self {
        self.within(
            Field::source(network.is_ipv6()),
            network,
            Comparison::Different,
        )
    }

    /// Matches a destination in a CIDR.
    #[must_use]
    pub fn to(self, network: &Prefix) -> Self {
        self.within(
            Field::destination(network.is_ipv6()),
            network,
            Comparison::Equal,
        )
    }

    /// Matches packets whose destination is outside `network`.
    #[must_use]
    pub fn not_to(self, network: &Prefix) -> Self {
        self.within(
            Field::destination(network.is_ipv6()),
            network,
            Comparison::Different,
        )
    }

    /// Matches if a field has an address outside `network`.
    #[must_use]
    pub fn not_within(self, field: Field, network: &Prefix) -> Self {
        self.within(field, network, Comparison::Different)
    }

    fn within(self, field: Field, network: &Prefix, by: Comparison) -> Self {
        let mask = Value(network.mask());
        let xor = Value(vec![0; mask.0.len()]);
        self.step(field.load(FIRST))
            .step(Expression::Bits {
                of: FIRST,
                mask,
                xor,
            })
            .step(Expression::Compare {
                from: FIRST,
                by,
                value: network.address().into(),
            })
    }

    /// Matches a local destination address.
    #[must_use]
    pub fn to_this_host(self) -> Self {
        self.is(Field::DestinationKind, Field::LOCAL)
    }

    /// Matches a local source address.
    #[must_use]
    pub fn from_this_host(self) -> Self {
        self.is(Field::SourceKind, Field::LOCAL)
    }

    /// Matches if the concatenated fields are in a set.
    #[must_use]
    pub fn is_in(self, fields: &[Field], set: impl Into<SetUse>) -> Self {
        self.lookup(fields, set.into(), LookupResult::Required)
    }

    /// Matches packets whose `fields` are not in `set`.
    #[must_use]
    pub fn is_not_in(self, fields: &[Field], set: impl Into<SetUse>) -> Self {
        self.lookup(fields, set.into(), LookupResult::Forbidden)
    }

    /// Matches up to `rate` packets per second, with a burst.
    #[must_use]
    pub fn limit(self, rate: u64, burst: u32) -> Self {
        self.step(Expression::Limit { rate, burst })
    }

    /// Loads fields into consecutive registers, as the key of a concatenated set.
    #[must_use]
    pub fn load(mut self, fields: &[Field], mut to: Register) -> Self {
        for field in fields {
            self = self.step(field.load(to));
            to = to.after(field.length());
        }
        self
    }

    fn lookup(self, fields: &[Field], set: SetUse, found: LookupResult) -> Self {
        self.load(fields, FIRST).step(Expression::Lookup {
            key: FIRST,
            set,
            found,
        })
    }
}

/// Actions.
impl Rule {
    /// Applies a verdict map (`vmap`). Packets without an entry continue with the next rule.
    #[must_use]
    pub fn verdict_by(self, fields: &[Field], map: impl Into<SetUse>) -> Self {
        self.lookup(fields, map.into(), LookupResult::Verdict)
    }

    /// Adds a packet and byte counter.
    #[must_use]
    pub fn count(self) -> Self {
        self.step(Expression::Counter)
    }

    /// Lowers the maximum segment size that a TCP SYN announces to `mss`. It must be the last step of its rule.
    #[must_use]
    pub fn clamp_mss(self, mss: u16) -> Self {
        let mut rule = self.match_syn().step(Expression::Constant {
            to: FIRST,
            value: mss.into(),
        });
        rule.epilogue = Some(Epilogue::Mss);
        rule
    }

    /// As [`Self::clamp_mss`], to what the MTUs of the packet's routes allow. It requires a hook after routing.
    #[must_use]
    pub fn clamp_mss_to_route(self) -> Self {
        let mut rule = self.match_syn();
        rule.epilogue = Some(Epilogue::RouteMss);
        rule
    }

    fn match_syn(self) -> Self {
        self.is(Field::Protocol, crate::TCP)
            .step(Expression::Payload {
                to: FIRST,
                header: Header::Transport,
                offset: TCP_FLAGS,
                length: 1,
            })
            .step(Expression::Bits {
                of: FIRST,
                mask: SYN.into(),
                xor: 0_u8.into(),
            })
            .step(Expression::Compare {
                from: FIRST,
                by: Comparison::Different,
                value: 0_u8.into(),
            })
    }

    /// Sets bits of the connection's mark. It must be the last step of its rule.
    #[must_use]
    pub fn mark_connection(mut self, bits: u32) -> Self {
        self.epilogue = Some(Epilogue::ConnectionMark);
        self.step(Field::ConnectionMark.load(FIRST))
            .step(Expression::Bits {
                of: FIRST,
                mask: (!bits).into(),
                xor: bits.into(),
            })
    }

    /// Replaces the packet's mark.
    #[must_use]
    pub fn set_mark(self, mark: u32) -> Self {
        self.step(Expression::Constant {
            to: FIRST,
            value: mark.into(),
        })
        .step(Expression::SetMark { from: FIRST })
    }

    /// Sets bits of the packet's mark.
    #[must_use]
    pub fn mark(self, bits: u32) -> Self {
        self.change_mark(!bits, bits)
    }

    /// Clears bits of the packet's mark.
    #[must_use]
    pub fn unmark(self, bits: u32) -> Self {
        self.change_mark(!bits, 0)
    }

    fn change_mark(self, mask: u32, xor: u32) -> Self {
        self.step(Field::Mark.load(FIRST))
            .step(Expression::Bits {
                of: FIRST,
                mask: mask.into(),
                xor: xor.into(),
            })
            .step(Expression::SetMark { from: FIRST })
    }

    /// Adds the fields to a dynamic set, or resets their element's timeout.
    #[must_use]
    pub fn update_set(self, fields: &[Field], set: &str, timeout: Option<Duration>) -> Self {
        self.load(fields, FIRST).step(Expression::Remember {
            change: Change::Update,
            key: FIRST,
            data: None,
            set: set.to_owned(),
            timeout,
        })
    }

    /// Ends the rule with a verdict.
    #[must_use]
    pub fn then(self, verdict: Verdict) -> Self {
        self.step(Expression::Verdict(verdict))
    }

    /// Accepts the packet.
    #[must_use]
    pub fn accept(self) -> Self {
        self.then(Verdict::Accept)
    }

    /// Drops the packet.
    #[must_use]
    pub fn drop(self) -> Self {
        self.then(Verdict::Drop)
    }

    /// Returns to the calling chain.
    #[must_use]
    pub fn return_(self) -> Self {
        self.then(Verdict::Return)
    }

    /// Jumps to another chain.
    #[must_use]
    pub fn jump(self, chain: impl Into<String>) -> Self {
        self.then(Verdict::Jump(chain.into()))
    }

    /// Continues in another chain without returning.
    #[must_use]
    pub fn goto(self, chain: impl Into<String>) -> Self {
        self.then(Verdict::Goto(chain.into()))
    }

    /// Rejects with ICMP port unreachable.
    #[must_use]
    pub fn reject(self) -> Self {
        self.step(Expression::Reject)
    }

    /// DNAT to an address and port.
    #[must_use]
    pub fn dnat(self, target: SocketAddr) -> Self {
        let port = FIRST.after(address_length(target.is_ipv6()));
        let rule = self.step(Expression::Constant {
            to: FIRST,
            value: target.ip().into(),
        });
        let rule = rule.step(Expression::Constant {
            to: port,
            value: target.port().into(),
        });
        rule.step(Expression::Nat {
            source: false,
            ipv6: target.is_ipv6(),
            address: Some(FIRST),
            port: Some(port),
        })
    }

    /// DNAT by a map whose data is a concatenated address and port. Without an entry, the rule does not match.
    #[must_use]
    pub fn dnat_by(self, fields: &[Field], map: impl Into<SetUse>, ipv6: bool) -> Self {
        self.lookup(fields, map.into(), LookupResult::Data(FIRST))
            .step(Expression::Nat {
                source: false,
                ipv6,
                address: Some(FIRST),
                port: Some(FIRST.after(address_length(ipv6))),
            })
    }

    /// SNAT to the address of the output interface.
    #[must_use]
    pub fn masquerade(self) -> Self {
        self.step(Expression::Masquerade)
    }

    /// DNAT to a port of this host.
    #[must_use]
    pub fn redirect(self, port: u16) -> Self {
        self.step(Expression::Constant {
            to: FIRST,
            value: port.into(),
        })
        .step(Expression::Redirect { port: Some(FIRST) })
    }
}

fn address_length(ipv6: bool) -> usize {
    if ipv6 { 16 } else { 4 }
}
