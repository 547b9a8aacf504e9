//! An nftables client over netlink: manages tables, chains, sets, maps and rules without the `nft` binary.
//!
//! A [`Batch`] is one transaction: the kernel applies all of it or none.
//! Its contents are plain, comparable data, so the desired ruleset can be computed without a kernel.
//! `nft list ruleset` shows the same result as if `nft -f` had created it.
//!
//! This example masquerades outbound pod traffic, and forwards a host port to a pod:
//!
//! ```no_run
//! use nftables::{Batch, Chain, Family, Field, Hook, Rule, Table, priority};
//!
//! let pods = "10.244.0.0/24".parse()?;
//! let table = Table::new(Family::Ip, "pods");
//! let mut batch = Batch::default();
//! batch.rewrite_table(&table); // Also removes the rules of a previous run.
//! batch.add_chain(&table, &Chain::nat("postrouting", Hook::Postrouting, priority::SRCNAT));
//! batch.add_rule(&table, "postrouting", &Rule::new().from(&pods).not_to(&pods).masquerade());
//! batch.add_chain(&table, &Chain::nat("prerouting", Hook::Prerouting, priority::DSTNAT));
//! batch.add_rule(
//!     &table,
//!     "prerouting",
//!     &Rule::new()
//!         .to_this_host()
//!         .is(Field::Protocol, nftables::TCP)
//!         .is(Field::DestinationPort, 8080_u16)
//!         .dnat("10.244.0.7:80".parse()?),
//! );
//! nftables::apply(&batch)?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! For many ports, use one rule with a map lookup; elements can then change without touching the rule
//! ([`Set::map`], [`Batch::add_elements`], [`Rule::dnat_by`]).
//!
//! Calls block for as long as the kernel works on a batch: well below a millisecond for a few rules.
//! Numbers and layouts are those of the kernel's `linux/netfilter/nf_tables.h`.

// Modules by layer, from the top. They have no cycles, and none imports from a layer above its own.

// Requests to the kernel.
mod batch;
pub mod conntrack;
mod list;
mod rewrite;
mod socket;

// Rules and the objects that hold them.
pub mod expression;
mod field;
mod rule;
mod table;

// Values and their encoding.
mod attribute;
mod prefix;
mod value;

pub use batch::Batch;
pub use expression::{Expression, Register, SetUse};
pub use field::Field;
pub use list::{FilterChain, addresses_in, exists, filter_chains, generation, interfaces_in};
pub use prefix::{InvalidPrefix, Prefix};
pub use rewrite::apply;
pub use rule::Rule;
pub use socket::Error;
pub use table::{Chain, Element, Family, Hook, Set, Table, priority};
pub use value::{Data, Type, Value, Verdict};

/// The number of TCP in [`Field::Protocol`].
pub const TCP: u8 = 6;
/// The number of UDP.
pub const UDP: u8 = 17;
/// The number of SCTP.
pub const SCTP: u8 = 132;
