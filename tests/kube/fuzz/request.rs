//! Mutated requests.

use std::fmt;

use rand::Rng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

use super::resources::Resources;
use super::{bodies, queries};
use crate::wire::Client;

/// One request.
pub(super) struct Request {
    pub(super) method: String,
    pub(super) path: String,
    pub(super) query: String,
    headers: Vec<String>,
    body: Vec<u8>,
    /// The serialized bytes are mutated, so it may not be valid HTTP.
    pub(super) is_raw: bool,
    /// The byte mutations: offset and value.
    raw: Vec<(usize, u8)>,
    /// It is sent without credentials.
    pub(super) is_anonymous: bool,
}

const NAMES: [&str; 10] = [
    "name-value",
    "minimal",
    "x",
    "default",
    "kubernetes",
    "a.b",
    "%2e%2e",
    "a%2Fb",
    "\u{e4}",
    "n1",
];

impl Request {
    /// An unmutated request.
    pub(super) fn plain(method: &str, path: &str) -> Self {
        Self {
            method: method.to_owned(),
            path: path.to_owned(),
            query: String::new(),
            headers: Vec::new(),
            body: Vec::new(),
            is_raw: false,
            raw: Vec::new(),
            is_anonymous: false,
        }
    }

    /// A random request.
    pub(super) fn any(
        random: &mut StdRng,
        resources: &Resources,
        pool: &[Vec<u8>],
        tokens: &[String],
    ) -> Self {
        let resource = resources.all.choose(random).unwrap();
        let method = [
            "GET", "GET", "GET", "POST", "POST", "POST", "PUT", "PATCH", "PATCH", "DELETE",
        ];
        let mut method = queries::of(random, &method);
        let mut path = resource.collections()
            [usize::from(resource.is_namespaced && random.random_bool(0.3))]
        .clone();
        let is_one = match method {
            "POST" => random.random_bool(0.1),
            "GET" | "DELETE" => random.random_bool(0.5),
            _ => random.random_bool(0.95),
        };
        if is_one {
            path = format!("{path}/{}", queries::of(random, &NAMES));
            if random.random_bool(0.25) {
                let part = resource
                    .parts
                    .choose(random)
                    .map_or("status", String::as_str);
                path = format!("{path}/{part}");
            }
        } else if random.random_bool(0.1) {
            path = format!("{}/{}", resource.base, resource.plural);
        }
        if random.random_bool(0.03) {
            let all = [
                "/apis",
                "/api",
                "/openapi/v2",
                "/openapi/v3/api/v1",
                "/version",
                "/healthz",
                "/metrics",
                "/",
                "/api/v1/watch/pods",
                "/api/v1/proxy/x/y/z",
                "//api//v1//pods",
                "/api/v1/namespaces//pods",
                "/apis/../api/v1",
                "/.well-known/openid-configuration",
            ];
            queries::of(random, &all).clone_into(&mut path);
        }
        if random.random_bool(0.02) {
            method = queries::of(random, &["HEAD", "OPTIONS", "TRACE", "CONNECT", "BREW"]);
        }
        let mut request = Self::plain(method, &path);
        request.query = queries::query(random, method, tokens);
        request.headers = queries::headers(random);
        if matches!(method, "POST" | "PUT" | "PATCH")
            || method == "DELETE" && random.random_bool(0.4)
        {
            let (body, media) = bodies::body(random, method, resource, pool);
            request.body = body;
            request.headers.push(format!("Content-Type: {media}"));
        }
        // Do not delete collections that the cluster depends on.
        if method == "DELETE" && !is_one && !resource.is_disposable() {
            "GET".clone_into(&mut request.method);
        }
        request.is_anonymous = random.random_bool(0.15);
        if random.random_bool(0.003) {
            request.is_raw = true;
            let count = random.random_range(1..4);
            request.raw = (0..count)
                .map(|_| (random.random_range(0..160), random.random()))
                .collect();
        }
        request
    }

    /// Whether the response is an endless stream.
    pub(super) fn is_watch(&self) -> bool {
        let query = self.query.to_ascii_lowercase();
        let has_watch_parameter = query.contains("watch=") || query.contains("sendinitialevents");
        has_watch_parameter || self.path.contains("/watch/")
    }

    /// Whether the body is a strategic merge patch.
    pub(super) fn is_strategic(&self) -> bool {
        let is_one = |header: &String| header.contains("strategic-merge-patch");
        self.headers.iter().any(is_one)
    }

    /// The bytes on the wire.
    pub(super) fn bytes(&self, client: &Client) -> Vec<u8> {
        let headers: Vec<&str> = self.headers.iter().map(String::as_str).collect();
        let path: String = self
            .path
            .bytes()
            .map(|byte| match byte {
                0x21..=0x7e => char::from(byte).to_string(),
                byte => format!("%{byte:02X}"),
            })
            .collect();
        let target = format!("{path}{}", self.query);
        let mut bytes = client.request(&self.method, &target, &headers, &self.body);
        for (at, byte) in &self.raw {
            if let Some(slot) = bytes.get_mut(*at) {
                *slot = *byte;
            }
        }
        bytes
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}{}", self.method, self.path, self.query)?;
        for header in &self.headers {
            write!(f, " [{header}]")?;
        }
        if self.is_anonymous {
            write!(f, " without credentials")?;
        }
        if self.is_raw {
            write!(f, " with {:?}", self.raw)?;
        }
        write!(f, "\n{}", self.body.escape_ascii())
    }
}
