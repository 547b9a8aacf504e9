//! nftables expressions, the steps of a rule. Each reads or writes registers; a failed match ends the rule.

use std::time::Duration;

use crate::attribute::Writer;
pub use crate::value::Verdict;
use crate::{Element, Family, Set, Value};

/// One of the sixteen 4-byte registers, 0 to 15. Longer values continue in the following registers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Register(pub u8);

impl Register {
    /// The kernel's number of the first 4-byte register (`NFT_REG32_00`).
    const FIRST: u32 = 8;
    /// `NFT_REG_VERDICT`
    const VERDICT: u32 = 0;

    fn number(self) -> u32 {
        Self::FIRST + u32::from(self.0)
    }

    /// The next free register after a value of `bytes` bytes in this one.
    #[must_use]
    pub fn after(self, bytes: usize) -> Self {
        let words = u8::try_from(bytes.div_ceil(4)).expect("no field has more than sixteen words");
        Self(self.0 + words)
    }
}

/// A named set, or an anonymous set that belongs to one rule.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum SetUse {
    /// A named set.
    Named(String),
    /// An anonymous set with its elements. Its name is ignored.
    Inline(Box<Set>, Vec<Element>),
}

impl From<&str> for SetUse {
    fn from(name: &str) -> Self {
        Self::Named(name.to_owned())
    }
}

impl From<String> for SetUse {
    fn from(name: String) -> Self {
        Self::Named(name)
    }
}

/// A header of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Header {
    /// The Ethernet header, with a VLAN tag if the frame had one.
    Link = 0,
    /// The network (IP) header.
    Network = 1,
    /// The transport header: TCP, UDP or SCTP.
    Transport = 2,
}

/// Keys of `meta` (`enum nft_meta_keys`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MetaKey {
    /// The packet's mark.
    Mark = 3,
    /// The input interface's name.
    InputInterface = 6,
    /// The output interface's name.
    OutputInterface = 7,
    /// The packet's protocol family.
    Family = 15,
    /// The transport protocol.
    Protocol = 16,
}

/// Keys of `ct` (`enum nft_ct_keys`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CtKey {
    /// `ct state`
    State = 0,
    /// `ct status`
    Status = 2,
    /// `ct mark`
    Mark = 3,
    /// The destination port.
    DestinationPort = 12,
    /// The IPv4 destination.
    Destination4 = 20,
    /// The IPv6 destination.
    Destination6 = 22,
}

/// The address that a `fib` expression looks up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FibKey {
    /// The source address.
    Source = 1,
    /// The destination address.
    Destination = 2,
}

/// How a register is compared (`enum nft_cmp_ops`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Comparison {
    /// `==`
    Equal = 0,
    /// `!=`
    Different = 1,
    /// `<`
    Less = 2,
    /// `<=`
    AtMost = 3,
    /// `>`
    Greater = 4,
    /// `>=`
    AtLeast = 5,
}

/// How a lookup's result is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LookupResult {
    /// The rule matches if the element exists.
    Required,
    /// The rule matches if the element does not exist.
    Forbidden,
    /// The result is a verdict, which applies immediately.
    Verdict,
    /// The result is loaded into a register.
    Data(Register),
}

/// An operation on a dynamic set (`enum nft_dynset_ops`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// Adds an element, leaving an existing one unchanged.
    Add = 0,
    /// Adds an element, or resets its timeout.
    Update = 1,
    /// Removes the element.
    Delete = 2,
}

/// One expression of a rule.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(
    missing_docs,
    reason = "`to` and `from` are registers, the rest is named by nft's manual"
)]
pub enum Expression {
    /// Loads packet metadata.
    Meta { to: Register, key: MetaKey },
    /// Sets the mark of the packet.
    SetMark { from: Register },
    /// Loads conntrack data; `original` selects the original direction.
    Ct {
        to: Register,
        key: CtKey,
        original: bool,
    },
    /// Loads bytes of the packet.
    Payload {
        to: Register,
        header: Header,
        offset: u32,
        length: usize,
    },
    /// Loads an address type.
    Fib { to: Register, of: FibKey },
    /// `numgen`: loads a number below `modulus`, random or round-robin.
    Number {
        to: Register,
        modulus: u32,
        random: bool,
    },
    /// Loads the hash of `length` bytes in registers, below `modulus`.
    Hash {
        to: Register,
        from: Register,
        length: usize,
        modulus: u32,
        seed: u32,
    },
    /// Loads a constant.
    Constant { to: Register, value: Value },
    /// Matches if the comparison holds.
    Compare {
        from: Register,
        by: Comparison,
        value: Value,
    },
    /// `register & mask ^ xor`, in place.
    Bits {
        of: Register,
        mask: Value,
        xor: Value,
    },
    /// Looks up a key in a set or map.
    Lookup {
        key: Register,
        set: SetUse,
        found: LookupResult,
    },
    /// `dynset`: updates a dynamic set. Only maps have data.
    Remember {
        change: Change,
        key: Register,
        data: Option<Register>,
        set: String,
        timeout: Option<Duration>,
    },
    /// Ends the rule with a verdict.
    Verdict(Verdict),
    /// SNAT or DNAT. `inet` tables require the family.
    Nat {
        source: bool,
        ipv6: bool,
        address: Option<Register>,
        port: Option<Register>,
    },
    /// `masquerade`, with a random source port.
    Masquerade,
    /// `redirect`: DNAT to this host.
    Redirect { port: Option<Register> },
    /// Rejects with ICMP port unreachable.
    Reject,
    /// Rejects with a TCP reset.
    Reset,
    /// Counts packets and bytes.
    Counter,
    /// Matches up to `rate` packets per second, with a burst.
    Limit { rate: u64, burst: u32 },
}

/// `NF_NAT_RANGE_PROTO_RANDOM_FULLY`
const RANDOM_FULLY: u32 = 16;

/// What a rule loads into the first register before its steps. The public [`Expression`] cannot gain variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Prologue {
    Direction,
    SocketUser,
}

/// Where a rule stores the first register after its steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Epilogue {
    /// TCP's MSS option, which the kernel never raises.
    Mss,
    /// The same option, with the largest size that the routes to both ends of the packet allow.
    RouteMss,
    ConnectionMark,
}

impl Prologue {
    pub(crate) fn write(self, out: &mut Writer) {
        let (name, key) = match self {
            Self::Direction => ("ct", 1),     // NFT_CT_DIRECTION
            Self::SocketUser => ("meta", 10), // NFT_META_SKUID
        };
        write_named(out, name, |out| {
            out.u32(1, Register(0).number());
            out.u32(2, key);
        });
    }
}

impl Epilogue {
    pub(crate) fn write(self, out: &mut Writer) {
        match self {
            Self::Mss => write_named(out, "exthdr", |out| {
                out.u8(2, 2); // NFTA_EXTHDR_TYPE: TCPOPT_MSS
                out.u32(3, 2); // NFTA_EXTHDR_OFFSET
                out.u32(4, 2); // NFTA_EXTHDR_LEN
                out.u32(6, 1); // NFTA_EXTHDR_OP: NFT_EXTHDR_OP_TCPOPT
                out.u32(7, Register(0).number());
            }),
            Self::RouteMss => {
                write_named(out, "rt", |out| {
                    out.u32(1, Register(0).number()); // NFTA_RT_DREG
                    out.u32(2, 3); // NFTA_RT_KEY: NFT_RT_TCPMSS
                });
                write_named(out, "byteorder", |out| {
                    out.u32(1, Register(0).number()); // NFTA_BYTEORDER_SREG
                    out.u32(2, Register(0).number()); // NFTA_BYTEORDER_DREG
                    out.u32(3, 1); // NFTA_BYTEORDER_OP: NFT_BYTEORDER_HTON
                    out.u32(4, 2); // NFTA_BYTEORDER_LEN
                    out.u32(5, 2); // NFTA_BYTEORDER_SIZE
                });
                Self::Mss.write(out);
            }
            Self::ConnectionMark => write_named(out, "ct", |out| {
                out.u32(2, CtKey::Mark as u32);
                out.u32(4, Register(0).number()); // NFTA_CT_SREG
            }),
        }
    }
}

/// `NFTA_LIST_ELEM { NFTA_EXPR_NAME, NFTA_EXPR_DATA }`
fn write_named(out: &mut Writer, name: &str, content: impl FnOnce(&mut Writer)) {
    out.nest(1, |out| {
        out.text(1, name);
        out.nest(2, content);
    });
}

impl Expression {
    /// Encodes the expression. `number` is the ID of its anonymous set, which was sent before.
    pub(crate) fn write(&self, out: &mut Writer, family: Family, number: u32) {
        let mut content = Writer::default();
        let name = self.content(&mut content, family, number);
        write_named(out, name, |out| out.0.extend_from_slice(&content.0));
    }

    /// The attributes, numbered as in the kernel's `enum nft_…_attributes`; returns the expression's name.
    fn content(&self, out: &mut Writer, family: Family, number: u32) -> &'static str {
        match self {
            Self::Meta { to, key } => {
                out.u32(1, to.number());
                out.u32(2, *key as u32);
                "meta"
            }
            Self::SetMark { from } => {
                out.u32(2, MetaKey::Mark as u32);
                out.u32(3, from.number());
                "meta"
            }
            Self::Ct { to, key, original } => {
                out.u32(1, to.number());
                out.u32(2, *key as u32);
                if *original {
                    out.u8(3, 0);
                }
                "ct"
            }
            Self::Payload {
                to,
                header,
                offset,
                length,
            } => {
                out.u32(1, to.number());
                out.u32(2, *header as u32);
                out.u32(3, *offset);
                out.u32(4, length_of(*length));
                "payload"
            }
            Self::Fib { to, of } => {
                out.u32(1, to.number());
                out.u32(2, 3); // NFT_FIB_RESULT_ADDRTYPE
                out.u32(3, *of as u32);
                "fib"
            }
            Self::Number {
                to,
                modulus,
                random,
            } => {
                out.u32(1, to.number());
                out.u32(2, *modulus);
                out.u32(3, u32::from(*random));
                "numgen"
            }
            Self::Hash {
                to,
                from,
                length,
                modulus,
                seed,
            } => {
                out.u32(1, from.number());
                out.u32(2, to.number());
                out.u32(3, length_of(*length));
                out.u32(4, *modulus);
                out.u32(5, *seed);
                "hash"
            }
            Self::Constant { to, value } => {
                out.u32(1, to.number());
                write_value(out, 2, value);
                "immediate"
            }
            Self::Compare { from, by, value } => {
                out.u32(1, from.number());
                out.u32(2, *by as u32);
                write_value(out, 3, value);
                "cmp"
            }
            Self::Bits { of, mask, xor } => {
                out.u32(1, of.number());
                out.u32(2, of.number());
                out.u32(3, length_of(mask.0.len()));
                write_value(out, 4, mask);
                write_value(out, 5, xor);
                "bitwise"
            }
            Self::Lookup { key, set, found } => {
                match set {
                    SetUse::Named(name) => out.text(1, name),
                    SetUse::Inline(set, _) => {
                        out.text(1, set.inline_name());
                        out.u32(4, number);
                    }
                }
                out.u32(2, key.number());
                match found {
                    LookupResult::Required => {}
                    LookupResult::Forbidden => out.u32(5, 1),
                    LookupResult::Verdict => out.u32(3, Register::VERDICT),
                    LookupResult::Data(to) => out.u32(3, to.number()),
                }
                "lookup"
            }
            Self::Remember {
                change,
                key,
                data,
                set,
                timeout,
            } => {
                out.text(1, set);
                out.u32(3, *change as u32);
                out.u32(4, key.number());
                if let Some(data) = data {
                    out.u32(5, data.number());
                }
                if let Some(timeout) = timeout {
                    out.u64(6, milliseconds(*timeout));
                }
                "dynset"
            }
            Self::Verdict(verdict) => {
                out.u32(1, Register::VERDICT);
                write_verdict(out, 2, verdict);
                "immediate"
            }
            Self::Nat {
                source,
                ipv6,
                address,
                port,
            } => {
                out.u32(1, u32::from(!source));
                out.u32(2, if *ipv6 { 10 } else { 2 });
                if let Some(address) = address {
                    out.u32(3, address.number());
                }
                if let Some(port) = port {
                    out.u32(5, port.number());
                }
                "nat"
            }
            Self::Masquerade => {
                out.u32(1, RANDOM_FULLY);
                "masq"
            }
            Self::Redirect { port } => {
                if let Some(port) = port {
                    out.u32(1, port.number());
                }
                "redir"
            }
            Self::Reject => {
                // Only inet tables know NFT_REJECT_ICMPX_UNREACH; the others would drop silently.
                let (kind, port_unreachable) = match family {
                    Family::Inet | Family::Bridge => (2, 1),
                    Family::Ip => (0, 3),
                    Family::Ip6 => (0, 4),
                };
                out.u32(1, kind);
                out.u8(2, port_unreachable);
                "reject"
            }
            Self::Reset => {
                out.u32(1, 1);
                "reject"
            }
            Self::Counter => "counter",
            Self::Limit { rate, burst } => {
                out.u64(1, *rate);
                out.u64(2, 1);
                out.u32(3, *burst);
                "limit"
            }
        }
    }
}

fn length_of(bytes: usize) -> u32 {
    u32::try_from(bytes).expect("fields are short")
}

pub(crate) fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// `NFTA_DATA_VALUE` in an attribute.
pub(crate) fn write_value(out: &mut Writer, kind: u16, value: &Value) {
    out.nest(kind, |out| out.bytes(1, &value.0));
}

/// `NFTA_DATA_VERDICT` in an attribute.
pub(crate) fn write_verdict(out: &mut Writer, kind: u16, verdict: &Verdict) {
    let (code, chain) = match verdict {
        Verdict::Drop => (0_i32, None),
        Verdict::Accept => (1, None),
        Verdict::Jump(chain) => (-3, Some(chain)),
        Verdict::Goto(chain) => (-4, Some(chain)),
        Verdict::Return => (-5, None),
    };
    out.nest(kind, |out| {
        out.nest(2, |out| {
            out.bytes(1, &code.to_be_bytes());
            if let Some(chain) = chain {
                out.text(2, chain);
            }
        });
    });
}
