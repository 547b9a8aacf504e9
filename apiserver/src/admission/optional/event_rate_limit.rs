//! `EventRateLimit` admission plugin: limits writes of Events with token buckets.

use std::num::{NonZeroU32, NonZeroUsize};
use std::time::Instant;

use api::unstructured::text;
use faults::TokenBucket;
use lru::LruCache;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::Value;

use crate::admission::plugin::{Lookup, Plugin};
use crate::admission::request::{Operation, Request};
use crate::config_file::{self, ConfigError};
use crate::fault::{Result, Status};

pub(in crate::admission) const NAME: &str = "EventRateLimit";
const VERSIONS: [&str; 1] = ["eventratelimit.admission.k8s.io/v1alpha1"];
const DEFAULT_BUCKETS: NonZeroUsize = NonZeroUsize::new(4096).expect("it is not zero");

/// Each limit, with its buckets by key.
#[derive(Debug, Default)]
pub(in crate::admission) struct EventRateLimit(Vec<(Limit, Mutex<LruCache<String, TokenBucket>>)>);

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Document {
    limits: Vec<Limit>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Limit {
    r#type: Scope,
    qps: NonZeroU32,
    burst: NonZeroU32,
    #[serde(default)]
    cache_size: usize,
}

/// The key by which token buckets are kept.
#[derive(Clone, Copy, Debug, Deserialize)]
enum Scope {
    Server,
    Namespace,
    User,
    SourceAndObject,
}

impl EventRateLimit {
    pub(in crate::admission) fn new(
        config: Option<Value>,
    ) -> std::result::Result<Self, ConfigError> {
        let document = config
            .map(|config| config_file::decode::<Document>(config, "Configuration", &VERSIONS));
        let limits = document.transpose()?.unwrap_or_default().limits;
        if limits.is_empty() {
            return Err("limits must not be empty".into());
        }
        let with_buckets = |limit: Limit| {
            // Resizing sets the bound without allocating for it.
            let mut buckets = LruCache::unbounded();
            buckets.resize(NonZeroUsize::new(limit.cache_size).unwrap_or(DEFAULT_BUCKETS));
            (limit, Mutex::new(buckets))
        };
        Ok(Self(limits.into_iter().map(with_buckets).collect()))
    }
}

impl Plugin for EventRateLimit {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn validate(&self, request: &Request<'_>, event: Option<&Value>, _: &dyn Lookup) -> Result<()> {
        let is_event = request.is_main_resource("", "events")
            || request.is_main_resource("events.k8s.io", "events");
        let Some(event) = event.filter(|_| is_event && !request.is_dry) else {
            return Ok(());
        };
        // Every limit counts the request, even if another one rejects it.
        let now = Instant::now();
        let exceeded = self.0.iter().filter_map(|(limit, buckets)| {
            let key = limit.r#type.key(request, event);
            let (rate, burst) = (f64::from(limit.qps.get()), f64::from(limit.burst.get()));
            let mut buckets = buckets.lock();
            let bucket =
                buckets.get_or_insert_mut(key.clone(), || TokenBucket::new(rate, burst, now));
            let is_exceeded = !bucket.try_take(now);
            is_exceeded.then(|| format!("limit reached on type {:?} for key {key}", limit.r#type))
        });
        match api::status::aggregate(exceeded) {
            None => Ok(()),
            Some(message) => Err(Status::failure(
                api::status::Reason::TooManyRequests,
                format!("Too many requests: {message}"),
            )),
        }
    }
}

impl Scope {
    fn key(self, request: &Request<'_>, event: &Value) -> String {
        match self {
            Self::Server => String::new(),
            Self::Namespace => request.namespace.to_owned(),
            Self::User => request.user.name.clone(),
            Self::SourceAndObject => {
                let (source, object) = match request.group {
                    "" => (&event["source"], &event["involvedObject"]),
                    _ => (&event["deprecatedSource"], &event["regarding"]),
                };
                let source = ["component", "host"].map(|field| text(&source[field]));
                let object = ["kind", "namespace", "name", "uid", "apiVersion"]
                    .map(|field| text(&object[field]));
                // The key is cached, and an Event's text may be long.
                let letters = source.iter().chain(&object).flat_map(|it| it.chars());
                letters.take(1024).collect()
            }
        }
    }
}
