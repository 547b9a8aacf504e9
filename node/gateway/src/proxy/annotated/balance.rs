//! Chooses between a rule's backend and its canary, and an endpoint by cookie or hash. The hashes have a fixed key, so
//! all servers agree.

use std::hash::Hasher as _;
use std::net::{IpAddr, SocketAddr};

use http::request::Parts;
use http::{HeaderMap, HeaderValue, StatusCode};
use jiff::Timestamp;
use nginxcompat::{Affinity, Canary, HeaderRule, cookies};
use siphasher::sip::SipHasher13;

use super::Call;
use crate::backend::Backend;
use crate::guard::PATTERN_CHARACTERS;

/// A browser sends a cookie of the same name for each path that has set one.
const MAX_COOKIES: usize = 8;

pub(super) struct Choice<'a> {
    pub(super) backend: &'a Backend,
    pub(super) endpoint: Option<SocketAddr>,
    affinity: Option<&'a Affinity>,
}

impl Call<'_> {
    pub(super) fn choose(&self, request: &Parts) -> Result<Choice<'_>, StatusCode> {
        let main = &self.policy.options;
        let choice = self
            .exchange
            .backend(Some(0))
            .map(|it| Choice::new(it, main.affinity.as_ref(), request));
        let canary = self
            .policy
            .canary
            .as_ref()
            .filter(|it| it.1.has_endpoints())
            .and_then(|(options, backend)| {
                let rules = options.canary.as_ref()?;
                let affinity = options.affinity.as_ref().or(main.affinity.as_ref());
                let other = Choice::new(backend, affinity.filter(|_| rules.is_sticky), request);
                let stays =
                    rules.is_sticky && choice.as_ref().is_ok_and(|it| it.endpoint.is_some());
                (!stays && (other.endpoint.is_some() || selects(rules, &request.headers)))
                    .then_some((other, options))
            });
        let (mut choice, options) = canary.map_or_else(|| choice.map(|it| (it, main)), Ok)?;
        if let Some(template) = options
            .upstream
            .hash_by
            .as_ref()
            .filter(|_| choice.affinity.is_none())
        {
            // Rendezvous hashing: a new or removed endpoint moves only its own share of the keys.
            let key = SipHasher13::new().hash(&template.text(request));
            choice.endpoint = choice
                .backend
                .endpoints()
                .into_iter()
                .max_by_key(|it| hash(*it, key));
        }
        Ok(choice)
    }

    /// The `Set-Cookie` after a response from `endpoint`, unless the client's cookie stays.
    pub(super) fn affinity_cookie(
        &self,
        choice: &Choice<'_>,
        endpoint: SocketAddr,
    ) -> Option<HeaderValue> {
        let affinity = choice.affinity?;
        if choice
            .endpoint
            .is_some_and(|it| it == endpoint || !affinity.changes_on_failure)
        {
            return None;
        }
        let own = Some(self.path().text())
            .filter(|it| !it.is_empty() && !it.contains(PATTERN_CHARACTERS) && !it.contains(';'));
        let path = affinity.path.as_deref().or(own).unwrap_or("/");
        let expires = affinity
            .expires
            .and_then(|it| Timestamp::now().checked_add(it).ok());
        let expires = expires
            .map(|it| it.strftime("; Expires=%a, %d %b %Y %T GMT").to_string())
            .unwrap_or_default();
        let secure = if affinity.is_secure || self.exchange.origin.is_https {
            "; Secure"
        } else {
            ""
        };
        let (name, value, attributes) = (&affinity.name, hash(endpoint, 0), &affinity.attributes);
        format!("{name}={value:016x}{expires}{attributes}; Path={path}{secure}; HttpOnly")
            .try_into()
            .ok()
    }
}

impl<'a> Choice<'a> {
    fn new(backend: &'a Backend, affinity: Option<&'a Affinity>, request: &Parts) -> Self {
        let values = affinity
            .into_iter()
            .flat_map(|it| cookies(&request.headers, &it.name));
        let mut hashes = values
            .take(MAX_COOKIES)
            .filter_map(|it| u64::from_str_radix(str::from_utf8(it).ok()?, 16).ok());
        let endpoint = hashes.find_map(|wanted| {
            backend
                .endpoints()
                .into_iter()
                .find(|it| hash(*it, 0) == wanted)
        });
        Self {
            backend,
            endpoint,
            affinity,
        }
    }
}

fn selects(canary: &Canary, headers: &HeaderMap) -> bool {
    let switch = |value: &[u8]| match value {
        b"always" => Some(true),
        b"never" => Some(false),
        _ => None,
    };
    let by_header = canary.header.as_ref().and_then(|(name, rule)| {
        let value = headers.get(name)?.as_bytes();
        match rule {
            HeaderRule::AlwaysOrNever => switch(value),
            HeaderRule::Value(text) => (text.as_bytes() == value).then_some(true),
            HeaderRule::Pattern(regex) => regex.is_match(value).then_some(true),
        }
    });
    by_header
        .or_else(|| switch(cookies(headers, canary.cookie.as_ref()?).next()?))
        .unwrap_or_else(|| rand::random_range(0..canary.total) < canary.weight)
}

fn hash(endpoint: SocketAddr, key: u64) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(key, endpoint.port().into());
    match endpoint.ip() {
        IpAddr::V4(it) => hasher.write(&it.octets()),
        IpAddr::V6(it) => hasher.write(&it.octets()),
    }
    hasher.finish()
}
