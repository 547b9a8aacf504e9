//! A routing rule, of any API: which requests it matches, and what happens to them.

use std::cmp::Reverse;
use std::time::Duration;

use http::request::Parts;
use http::{HeaderName, Method};
use kube::api::ObjectMeta;
use reconcile::informer::Key;
use regex::bytes::{Captures, Regex};
use serde::{Deserialize, Serialize};

use crate::filter::Filters;
use crate::path::normal;
use crate::plain::{self, Plain};

/// Where ACME's HTTP-01 challenges are (RFC 8555, 8.3).
pub(crate) const ACME_PATH: &str = "/.well-known/acme-challenge";

/// The kind, namespace and name of a rule's object. The default stands for none.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Owner(Box<str>);

impl Owner {
    pub(crate) fn new(kind: &str, object: &ObjectMeta) -> Self {
        let Key { namespace, name } = Key::of(object);
        Self(format!("{kind}/{namespace}/{name}").into())
    }

    pub(crate) fn parts(&self) -> [&str; 3] {
        let mut parts = self.0.split('/');
        [(); 3].map(|()| parts.next().unwrap_or_default())
    }

    pub(crate) fn namespace(&self) -> &str {
        self.parts()[1]
    }

    pub(crate) fn is_ingress(&self) -> bool {
        self.0.starts_with("Ingress/")
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Rule {
    #[serde(default)]
    pub(crate) owner: Owner,
    /// Any of them suffices.
    pub(crate) matches: Box<[Match]>,
    pub(crate) filters: Option<Box<Filters>>,
    pub(crate) backends: Box<[BackendRef]>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) is_grpc: bool,
    /// Its wildcard host stands for one label, as in an Ingress.
    pub(crate) is_single_label: bool,
    /// It yields to every other rule with the same match.
    pub(crate) is_fallback: bool,
    /// A fallback without a backend, by which the other paths of a host reach its server snippet.
    #[serde(default)]
    pub(crate) is_unpublished: bool,
}

impl Rule {
    /// Whether it is only for ACME challenges.
    pub(crate) fn is_challenge(&self) -> bool {
        self.is_below(ACME_PATH)
    }

    pub(crate) fn is_below(&self, path: &str) -> bool {
        self.matches
            .iter()
            .all(|it| it.path.text().starts_with(path))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct BackendRef {
    /// `None` if it is not a Service.
    #[serde(with = "plain")]
    pub(crate) service: Option<Key>,
    pub(crate) port: ServicePort,
    pub(crate) weight: u32,
    pub(crate) filters: Option<Box<Filters>>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ServicePort {
    Number(i32),
    Name(String),
}

/// Conditions that must all hold.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Match {
    pub(crate) path: PathMatch,
    #[serde(with = "plain")]
    pub(crate) method: Option<Method>,
    #[serde(with = "plain")]
    pub(crate) headers: Box<[(HeaderName, Pattern)]>,
    #[serde(with = "plain")]
    pub(crate) query: Box<[(String, Pattern)]>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum PathMatch {
    Exact(Box<str>),
    Regex(#[serde(with = "plain")] Regex),
    /// Whole segments, without a trailing slash.
    Prefix(Box<str>),
    /// An Ingress's path as a regular expression for the decoded path. It competes with prefixes by its length.
    Pattern(Box<str>, #[serde(with = "plain")] Regex),
}

impl Default for PathMatch {
    fn default() -> Self {
        Self::prefix("/")
    }
}

impl PathMatch {
    pub(crate) fn prefix(path: &str) -> Self {
        Self::Prefix(normal(path).trim_end_matches('/').into())
    }

    pub(crate) fn exact(path: &str) -> Self {
        Self::Exact(normal(path).into())
    }

    /// The table's sort and search key: the match types in order of precedence.
    pub(crate) fn key(&self) -> (u8, &str) {
        match self {
            Self::Exact(path) => (0, path),
            Self::Regex(_) => (1, ""),
            Self::Prefix(path) => (2, path),
            Self::Pattern(..) => (3, ""),
        }
    }

    /// Compares its key with another, byte by byte: with AVX-512, `memcmp` is very slow for the dangling pointer of an
    /// empty string, which is the prefix of most rules.
    pub(crate) fn compare(&self, (kind, path): (u8, &str)) -> std::cmp::Ordering {
        let (own_kind, own_path) = self.key();
        own_kind
            .cmp(&kind)
            .then_with(|| own_path.bytes().cmp(path.bytes()))
    }

    /// The groups of a pattern in a decoded path.
    pub(crate) fn captures<'a>(&self, path: &'a [u8]) -> Option<Captures<'a>> {
        match self {
            Self::Pattern(_, regex) => regex.captures(path),
            _ => None,
        }
    }

    pub(crate) fn text(&self) -> &str {
        match self {
            Self::Pattern(text, _) => text,
            _ => self.key().1,
        }
    }
}

/// A match on the value of a header or a query parameter.
#[derive(Debug)]
pub(crate) enum Pattern {
    Exact(String),
    Regex(Regex),
}

impl Pattern {
    fn matches(&self, value: &[u8]) -> bool {
        match self {
            Self::Exact(text) => text.as_bytes() == value,
            Self::Regex(regex) => regex.is_match(value),
        }
    }
}

/// Whether it is a regular expression, and its text.
impl Plain for Pattern {
    type Form = (bool, String);

    fn to_form(&self) -> Self::Form {
        match self {
            Self::Exact(text) => (false, text.clone()),
            Self::Regex(regex) => (true, regex.to_form()),
        }
    }

    fn from_form((is_regex, text): Self::Form) -> Option<Self> {
        match is_regex {
            true => Regex::from_form(text).map(Self::Regex),
            false => Some(Self::Exact(text)),
        }
    }
}

impl Match {
    /// Among matches of the same path, the smaller wins.
    pub(crate) fn rank(&self) -> impl Ord + use<> {
        Reverse((self.method.is_some(), self.headers.len(), self.query.len()))
    }

    /// Whether it matches every request.
    pub(crate) fn takes_all(&self) -> bool {
        matches!(&self.path, PathMatch::Prefix(it) if it.is_empty())
            && self.method.is_none()
            && self.headers.is_empty()
            && self.query.is_empty()
    }

    /// Checks all but an exact path or a prefix, by which the table has found it.
    pub(crate) fn accepts(&self, normal_path: &str, request: &Parts) -> bool {
        let has_header = |(name, pattern): &(HeaderName, Pattern)| {
            let mut values = request.headers.get_all(name).into_iter();
            values.any(|value| pattern.matches(value.as_bytes()))
        };
        let has_parameter = |(name, pattern): &(String, Pattern)| {
            let mut pairs =
                form_urlencoded::parse(request.uri.query().unwrap_or_default().as_bytes());
            pairs
                .find(|it| it.0 == *name)
                .is_some_and(|it| pattern.matches(it.1.as_bytes()))
        };
        let has_path = match &self.path {
            PathMatch::Regex(regex) => regex.is_match(normal_path.as_bytes()),
            _ => true,
        };
        has_path
            && self.method.as_ref().is_none_or(|it| it == request.method)
            && self.headers.iter().all(has_header)
            && self.query.iter().all(has_parameter)
    }
}
