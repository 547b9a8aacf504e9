//! nftables tables, chains, sets and set elements.

use std::time::Duration;

use crate::value::joined;
use crate::{Data, Type, Value};

/// A table's address family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Family {
    /// IPv4 and IPv6.
    Inet = 1,
    /// The `ip` (IPv4) family.
    Ip = 2,
    /// The frames that a bridge handles.
    Bridge = 7,
    /// The `ip6` (IPv6) family.
    Ip6 = 10,
}

/// Identifies a table.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Table {
    /// Its address family.
    pub family: Family,
    /// The table's name.
    pub name: String,
}

impl Table {
    /// Names a table.
    #[must_use]
    pub fn new(family: Family, name: &str) -> Self {
        Self {
            family,
            name: name.to_owned(),
        }
    }
}

/// A netfilter hook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Hook {
    /// All incoming packets, before routing.
    Prerouting = 0,
    /// Packets for this host.
    Input = 1,
    /// Forwarded packets.
    Forward = 2,
    /// Locally generated packets.
    Output = 3,
    /// All outgoing packets, after routing.
    Postrouting = 4,
}

/// The standard chain priorities, by nft's names. Lower values run first.
pub mod priority {
    /// For DNAT, in prerouting and output.
    pub const DSTNAT: i32 = -100;
    /// For filtering.
    pub const FILTER: i32 = 0;
    /// For SNAT, in postrouting and input.
    pub const SRCNAT: i32 = 100;
}

/// A chain of rules.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Chain {
    pub(crate) name: String,
    /// Type, hook and priority of a base chain.
    pub(crate) base: Option<(&'static str, Hook, i32)>,
}

impl Chain {
    /// A regular chain, as a jump target.
    #[must_use]
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            base: None,
        }
    }

    /// A base chain of type `filter`, with policy `accept`.
    #[must_use]
    pub fn filter(name: impl Into<String>, hook: Hook, priority: i32) -> Self {
        Self {
            name: name.into(),
            base: Some(("filter", hook, priority)),
        }
    }

    /// A base chain of type `nat`. It sees the first packet of each connection.
    #[must_use]
    pub fn nat(name: impl Into<String>, hook: Hook, priority: i32) -> Self {
        Self {
            name: name.into(),
            base: Some(("nat", hook, priority)),
        }
    }

    /// A base chain at the output hook, after which a packet whose mark has changed is routed again.
    #[must_use]
    pub fn route(name: impl Into<String>, priority: i32) -> Self {
        Self {
            name: name.into(),
            base: Some(("route", Hook::Output, priority)),
        }
    }
}

/// A set, or a map if its elements have data.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Set {
    pub(crate) name: String,
    pub(crate) key: Vec<Type>,
    pub(crate) data: Option<SetData>,
    pub(crate) intervals: bool,
    pub(crate) dynamic: bool,
    pub(crate) timeout: Option<Duration>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum SetData {
    Verdict,
    Value(Vec<Type>),
}

impl Set {
    /// A set; several key types are concatenated.
    #[must_use]
    pub fn new(name: impl Into<String>, key: &[Type]) -> Self {
        Self {
            name: name.into(),
            key: key.to_vec(),
            data: None,
            intervals: false,
            dynamic: false,
            timeout: None,
        }
    }

    /// A map to values.
    #[must_use]
    pub fn map(name: impl Into<String>, key: &[Type], data: &[Type]) -> Self {
        Self {
            data: Some(SetData::Value(data.to_vec())),
            ..Self::new(name, key)
        }
    }

    /// A map to verdicts.
    #[must_use]
    pub fn verdicts(name: impl Into<String>, key: &[Type]) -> Self {
        Self {
            data: Some(SetData::Verdict),
            ..Self::new(name, key)
        }
    }

    /// Allows intervals as elements.
    #[must_use]
    pub fn intervals(mut self) -> Self {
        self.intervals = true;
        self
    }

    /// Lets rules add elements, which expire after `timeout` without an update.
    #[must_use]
    pub fn dynamic(mut self, timeout: Duration) -> Self {
        self.dynamic = true;
        self.timeout = Some(timeout);
        self
    }

    /// The name template of an anonymous set, which the kernel completes.
    pub(crate) fn inline_name(&self) -> &'static str {
        if self.data.is_some() {
            "__map%d"
        } else {
            "__set%d"
        }
    }

    /// Whether the key is concatenated, so that an interval is one element with both ends, not two elements.
    pub(crate) fn is_concatenated(&self) -> bool {
        self.key.len() > 1
    }

    /// Number and length of the key's type.
    pub(crate) fn key_type(&self) -> (u32, usize) {
        joined(&self.key)
    }
}

/// An element of a set.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Element {
    pub(crate) key: Value,
    pub(crate) last: Option<Value>,
    pub(crate) data: Option<Data>,
    pub(crate) timeout: Option<Duration>,
}

impl Element {
    /// A value in a set, or the key of an element that is to be deleted.
    #[must_use]
    pub fn new(key: impl Into<Value>) -> Self {
        Self {
            key: key.into(),
            last: None,
            data: None,
            timeout: None,
        }
    }

    /// All values from `first` to `last`, in a set of intervals.
    #[must_use]
    pub fn range(first: impl Into<Value>, last: impl Into<Value>) -> Self {
        Self {
            last: Some(last.into()),
            ..Self::new(first)
        }
    }

    /// Sets a map element's data.
    #[must_use]
    pub fn to(mut self, data: impl Into<Data>) -> Self {
        self.data = Some(data.into());
        self
    }

    /// Sets the element's timeout.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }
}
