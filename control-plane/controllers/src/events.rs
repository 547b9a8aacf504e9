//! Events: what a loop tells people of what it does.
//!
//! An event that comes again is counted. One object has at most 25 of one source at once, and one more every
//! five minutes, as upstream has it (client-go, `tools/record`).

use std::num::NonZeroUsize;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::{Client, Resource};
use lru::LruCache;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::{Duration, Instant};

use crate::namespace::now;
use reconcile::{Error, call, discovery};

/// Events that wait to be written; further ones are dropped.
const WAITING: usize = 1000;
/// Events and objects that are remembered.
const MEMORY: NonZeroUsize = NonZeroUsize::new(4096).expect("not zero");
/// How many events an object may have at once.
const BURST: f64 = 25.0;
/// After this time it may have one more.
const REFILL: Duration = Duration::from_secs(300);

/// Whether an event tells of something good or bad.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Type {
    /// All is as it should be.
    Normal,
    /// Something went wrong.
    Warning,
}

/// Writes events of one component, one after the other, without anybody having to wait for it.
#[derive(Clone, Debug)]
pub struct Recorder {
    queue: mpsc::Sender<Event>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Event {
    about: Arc<Subject>,
    kind: Type,
    reason: &'static str,
    message: String,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Subject {
    api_version: String,
    kind: String,
    namespace: String,
    name: String,
    uid: String,
    version: String,
}

impl Recorder {
    /// For the component of this name; upstream's are known to users by `kubectl describe`.
    #[must_use]
    pub fn new(client: &Client, component: &'static str) -> Self {
        let (queue, waiting) = mpsc::channel(WAITING);
        tokio::spawn(write(client.clone(), component, waiting));
        Self { queue }
    }

    /// Tells of an object.
    pub fn tell<K: Resource<DynamicType = ()>>(
        &self,
        about: &K,
        kind: Type,
        reason: &'static str,
        message: impl Into<String>,
    ) {
        self.tell_of(about.object_ref(&()), kind, reason, message);
    }

    /// Tells of what a reference leads to.
    pub fn tell_of(
        &self,
        about: ObjectReference,
        kind: Type,
        reason: &'static str,
        message: impl Into<String>,
    ) {
        let event = Event {
            about: Arc::new(Subject {
                api_version: about.api_version.unwrap_or_default(),
                kind: about.kind.unwrap_or_default(),
                namespace: about.namespace.unwrap_or_default(),
                name: about.name.unwrap_or_default(),
                uid: about.uid.unwrap_or_default(),
                version: about.resource_version.unwrap_or_default(),
            }),
            kind,
            reason,
            message: message.into(),
        };
        if self.queue.try_send(event).is_err() {
            tracing::debug!("too many events to write all");
        }
    }
}

struct Written {
    namespace: String,
    name: String,
    count: u64,
}

async fn write(client: Client, component: &'static str, mut waiting: mpsc::Receiver<Event>) {
    let mut written: LruCache<String, Written> = LruCache::new(MEMORY);
    let mut allowance: LruCache<String, (f64, Instant)> = LruCache::new(MEMORY);
    let failures = reconcile::FailureLog::default();
    while let Some(event) = waiting.recv().await {
        let (left, since) =
            allowance.get_or_insert_mut(event.about.uid.clone(), || (BURST, Instant::now()));
        let refilled = since.elapsed().as_secs_f64() / REFILL.as_secs_f64();
        *left = (*left + refilled).min(BURST);
        *since = Instant::now();
        if *left < 1.0 {
            continue;
        }
        *left -= 1.0;
        let id = format!("{}/{}/{}", event.about.uid, event.reason, event.message);
        match one(&client, component, &event, id, &mut written).await {
            Err(error) if error.is_namespace_gone() => {}
            result => failures.track("write events", component, &result),
        }
    }
}

async fn one(
    client: &Client,
    component: &str,
    event: &Event,
    id: String,
    written: &mut LruCache<String, Written>,
) -> Result<(), Error> {
    let events = discovery::Resource::core("events", "Event", true);
    if let Some(known) = written.get_mut(&id) {
        known.count += 1;
        let path = events.object(&known.namespace, &known.name);
        let patch = json!({"count": known.count, "lastTimestamp": now()});
        let request = http::Request::patch(path)
            .header(
                http::header::CONTENT_TYPE,
                "application/strategic-merge-patch+json",
            )
            .body(patch.to_string().into_bytes());
        let request = request.map_err(|error| Error::Malformed(error.to_string()))?;
        match client.request::<serde_json::Value>(request).await {
            Ok(_) => return Ok(()),
            // It has expired: another one is written.
            Err(kube::Error::Api(status)) if status.code == 404 => {}
            Err(error) => return Err(error.into()),
        }
    }
    let about = &event.about;
    let namespace = if about.namespace.is_empty() {
        "default"
    } else {
        &about.namespace
    };
    let name = format!("{}.{:x}", about.name, Timestamp::now().as_nanosecond());
    let time = now();
    let mut object = json!({
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": name, "namespace": namespace},
        "involvedObject": {
            "apiVersion": about.api_version,
            "kind": about.kind,
            "name": about.name,
            "uid": about.uid,
            "resourceVersion": about.version,
        },
        "type": format!("{:?}", event.kind),
        "reason": event.reason,
        "message": event.message,
        "source": {"component": component},
        "reportingComponent": component,
        "firstTimestamp": time,
        "lastTimestamp": time,
        "count": 1,
    });
    if !about.namespace.is_empty() {
        object["involvedObject"]["namespace"] = about.namespace.clone().into();
    }
    call::create(client, &events.collection(namespace), &object).await?;
    let namespace = namespace.to_owned();
    let count = 1;
    written.put(
        id,
        Written {
            namespace,
            name,
            count,
        },
    );
    Ok(())
}
