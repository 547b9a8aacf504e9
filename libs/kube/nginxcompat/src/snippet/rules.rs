//! The rules that a snippet becomes. Paths are decoded, and have no repeated slashes.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http::request::Parts;
use http::{HeaderName, HeaderValue, StatusCode};
use ipnet::IpNet;
use regex::bytes::{Captures, Regex};

use super::condition::Condition;
use crate::template::Template;

/// The directives of a snippet or of one of its locations.
#[derive(Debug, Default)]
pub struct Block {
    /// `rewrite`, `return` and `if`, in their order.
    pub steps: Vec<Step>,
    /// `allow` and `deny`, in their order.
    pub(super) addresses: Vec<AddressRule>,
    /// `location`.
    pub locations: Vec<Arc<Location>>,
    /// `more_set_input_headers` and `more_clear_input_headers`, which the auth service sees too.
    pub input_headers: Vec<Header>,
    /// `proxy_set_header` and `grpc_set_header`.
    pub proxy_headers: Vec<Header>,
    /// `proxy_hide_header` and `grpc_hide_header`.
    pub hidden_headers: Vec<HeaderName>,
    /// `more_set_headers` and `more_clear_headers`.
    pub replaced_headers: Vec<Header>,
    /// `add_header` without `always`.
    pub success_headers: Vec<Header>,
    /// `add_header` with `always`.
    pub added_headers: Vec<Header>,
    /// `default_type`.
    pub content_type: Option<HeaderValue>,
    /// `client_max_body_size`, where 0 lifts the limit.
    pub body_size: Option<u64>,
    /// `proxy_connect_timeout`.
    pub connect_timeout: Option<Duration>,
    /// `proxy_send_timeout`.
    pub send_timeout: Option<Duration>,
    /// `proxy_read_timeout`.
    pub read_timeout: Option<Duration>,
}

/// A header whose value may have variables. An empty value stands for no header.
#[derive(Debug)]
pub struct Header {
    /// Its name.
    pub name: HeaderName,
    /// Its value.
    pub value: Template,
}

/// A directive of nginx's rewrite phase.
#[derive(Debug)]
pub enum Step {
    /// `return` with a URL.
    Redirect(StatusCode, Template),
    /// `return` with a body, which may be empty.
    Respond(StatusCode, Template),
    /// `rewrite`.
    Rewrite(Expression, Template, Flag),
    /// `if`, with a step that leaves the request unchanged.
    If(Condition, Box<Step>),
}

/// What follows a rewrite that has matched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flag {
    /// The next step, and after the last one a new choice of the route.
    Continue,
    /// A new choice of the route.
    Last,
    /// The backend of the current route.
    Break,
    /// A redirect.
    Redirect(StatusCode),
}

/// A `location` block. It has no backend.
#[derive(Debug)]
pub struct Location {
    /// Its paths.
    pub selector: Selector,
    /// Its directives.
    pub block: Block,
}

/// The paths of a location.
#[derive(Debug)]
pub enum Selector {
    /// `=`.
    Exact(String),
    /// No modifier. It need not end at a segment.
    Prefix(String),
    /// `^~`, a prefix that takes precedence over expressions.
    PreferredPrefix(String),
    /// `~` and `~*`.
    Expression(Expression),
}

/// A regular expression that is searched in a path.
#[derive(Debug)]
pub struct Expression(pub(super) Regex);

#[derive(Debug)]
pub(super) struct AddressRule {
    pub(super) allows: bool,
    /// `None` for `all`.
    pub(super) network: Option<IpNet>,
}

impl Block {
    /// Whether it has `allow` or `deny`, which replace those of the enclosing block.
    #[must_use]
    pub fn has_addresses(&self) -> bool {
        !self.addresses.is_empty()
    }

    /// The verdict of the first `allow` or `deny` that matches a client.
    #[must_use]
    pub fn allows(&self, client: IpAddr) -> Option<bool> {
        let matches = |rule: &&AddressRule| rule.network.is_none_or(|it| it.contains(&client));
        self.addresses.iter().find(matches).map(|it| it.allows)
    }

    /// Whether it has a `deny`, a `return` or an `if` outside its locations.
    #[must_use]
    pub fn may_refuse(&self) -> bool {
        self.addresses.iter().any(|it| !it.allows)
            || self.steps.iter().any(|it| !matches!(it, Step::Rewrite(..)))
    }

    /// Whether it or one of its locations may refuse a request.
    #[must_use]
    pub fn is_restricted(&self) -> bool {
        self.may_refuse() || self.locations.iter().any(|it| it.block.may_refuse())
    }

    /// Whether a step or a location may keep a request from reaching its backend as it is.
    #[must_use]
    pub fn diverts(&self, request: &Parts, path: &[u8]) -> bool {
        let applies = |step: &Step| match step {
            Step::Rewrite(expression, ..) => expression.captures(path).is_some(),
            Step::Redirect(..) | Step::Respond(..) => true,
            Step::If(condition, _) => condition.holds(request, path),
        };
        self.steps.iter().any(applies) || self.location(path, 0).is_some()
    }

    /// The location for a path: an exact one, the longest prefix if that is preferred, the first expression, or the
    /// longest prefix. A prefix that is shorter than `min_prefix` has lost to a path of an Ingress.
    #[must_use]
    pub fn location(&self, path: &[u8], min_prefix: usize) -> Option<&Arc<Location>> {
        let mut first_expression = None;
        let mut longest_prefix = None;
        let mut needed_length = min_prefix;
        for location in &self.locations {
            match &location.selector {
                Selector::Exact(text) if text.as_bytes() == path => return Some(location),
                Selector::Prefix(text) | Selector::PreferredPrefix(text)
                    if text.len() >= needed_length && path.starts_with(text.as_bytes()) =>
                {
                    longest_prefix = Some(location);
                    needed_length = text.len() + 1;
                }
                Selector::Expression(expression) if first_expression.is_none() => {
                    first_expression = expression.captures(path).map(|_| location);
                }
                _ => {}
            }
        }
        longest_prefix
            .filter(|it| matches!(it.selector, Selector::PreferredPrefix(_)))
            .or(first_expression)
            .or(longest_prefix)
    }
}

impl Selector {
    /// A regular expression for the same paths.
    #[must_use]
    pub fn to_regex(&self) -> String {
        match self {
            Self::Exact(text) => format!("^{}$", regex::escape(text)),
            Self::Prefix(text) | Self::PreferredPrefix(text) => format!("^{}", regex::escape(text)),
            Self::Expression(expression) => expression.0.to_string(),
        }
    }
}

impl Expression {
    /// The groups of the first match. As in PCRE, `$` also matches before a final line feed.
    #[must_use]
    pub fn captures<'a>(&self, path: &'a [u8]) -> Option<Captures<'a>> {
        let whole = self.0.captures(path);
        whole.or_else(|| self.0.captures(path.strip_suffix(b"\n")?))
    }
}
