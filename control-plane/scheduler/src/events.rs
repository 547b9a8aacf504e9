//! Events: what happened to a pod, for people.
//!
//! They are written beside the work and never hold it up: what does not fit into the queue is lost, as in
//! upstream's recorder. One that happens again is counted in the first (client-go, `tools/events`).

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::StreamExt as _;
use jiff::Timestamp;
use kube::Client;
use kube::api::{Patch, PatchParams};
use parking_lot::Mutex;
use reconcile::discovery::Resource;
use reconcile::{Error, call, informer};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::view::Pod;

/// Events that wait for being written.
const QUEUED: usize = 1000;
/// Events that are written at a time.
const AT_ONCE: usize = 8;
/// What happens again within this time is counted, not written anew.
const SERIES: Duration = Duration::from_secs(6 * 60);
/// The longest note that the API server takes.
const LONGEST_NOTE: usize = 1024;

/// What happened.
#[derive(Clone, Debug)]
pub(crate) struct Event {
    /// `Normal` or `Warning`.
    pub(crate) kind: &'static str,
    /// In one word.
    pub(crate) reason: &'static str,
    /// What was being done.
    pub(crate) action: &'static str,
    /// In a sentence.
    pub(crate) note: String,
    /// The pod on whose behalf it happened, if that is another.
    pub(crate) related: Option<Arc<Pod>>,
}

/// Takes events.
#[derive(Clone, Debug)]
pub(crate) struct Recorder(mpsc::Sender<(Arc<Pod>, Event)>);

/// Writes them.
pub(crate) struct Writer {
    client: Client,
    /// The name of this process.
    host: String,
    events: mpsc::Receiver<(Arc<Pod>, Event)>,
    known: Mutex<HashMap<Key, Known>>,
}

/// Events that differ only in their notes are the same.
type Key = (Arc<str>, &'static str);

/// An event that has been written.
#[derive(Clone, Debug)]
struct Known {
    name: String,
    count: u32,
    last: Instant,
}

/// A recorder and what writes its events.
pub(crate) fn new(client: Client) -> (Recorder, Writer) {
    let (sender, events) = mpsc::channel(QUEUED);
    let host = rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned();
    let writer = Writer {
        client,
        host,
        events,
        known: Mutex::default(),
    };
    (Recorder(sender), writer)
}

impl Recorder {
    /// Something has happened to a pod.
    pub(crate) fn record(&self, pod: &Arc<Pod>, event: Event) {
        if self.0.try_send((pod.clone(), event)).is_err() {
            tracing::debug!(pod = pod.name, "an event is lost");
        }
    }
}

impl Writer {
    /// Writes events for as long as it is polled.
    pub(crate) async fn run(mut self) {
        let (_, closed) = mpsc::channel(1);
        let events = std::mem::replace(&mut self.events, closed);
        let events = futures::stream::unfold(events, async |mut events| {
            Some((events.recv().await?, events))
        });
        let (writer, failures) = (&self, &reconcile::FailureLog::default());
        events
            .for_each_concurrent(AT_ONCE, async |(pod, event)| {
                match writer.write(&pod, &event).await {
                    Err(error) if error.is_namespace_gone() => {}
                    result => failures.track("write events", "scheduler", &result),
                }
            })
            .await;
    }

    async fn write(&self, pod: &Pod, event: &Event) -> Result<(), Error> {
        let resource = Resource {
            group: "events.k8s.io".to_owned(),
            ..Resource::core("events", "Event", true)
        };
        let (now, time) = (Instant::now(), micro_now());
        let (name, count) = self.count(pod, event, now);
        if count == 1 {
            let written = self.event(pod, event, &name, &time);
            let path = resource.collection(pod.namespace());
            call::create(&self.client, &path, &written).await?;
            return Ok(());
        }
        // The second tells that there is a series; how long that is may be told later.
        if count.is_power_of_two() {
            let series = json!({"series": {"count": count, "lastObservedTime": time}});
            let api = informer::lenient_api(&self.client, &resource, pod.namespace());
            let patch = Patch::Merge(&series);
            api.patch(&name, &PatchParams::default(), &patch).await?;
        }
        Ok(())
    }

    /// The name of the event, and how often it has happened.
    fn count(&self, pod: &Pod, event: &Event, now: Instant) -> (String, u32) {
        let mut known = self.known.lock();
        known.retain(|_, known| now.duration_since(known.last) < SERIES);
        let key = (pod.uid.clone(), event.reason);
        let one = known.entry(key).or_insert_with(|| Known {
            name: format!("{}.{:x}", pod.name, nanos()),
            count: 0,
            last: now,
        });
        one.count += 1;
        one.last = now;
        (one.name.clone(), one.count)
    }

    fn event(&self, pod: &Pod, event: &Event, name: &str, time: &str) -> Value {
        let mut written = json!({
            "apiVersion": "events.k8s.io/v1",
            "kind": "Event",
            "metadata": {"name": name, "namespace": pod.namespace()},
            "eventTime": time,
            "reportingController": pod.scheduler,
            "reportingInstance": format!("{}-{}", pod.scheduler, self.host),
            "type": event.kind,
            "reason": event.reason,
            "action": event.action,
            "note": shortened(&event.note),
            "regarding": reference(pod),
        });
        if let Some(related) = &event.related {
            written["related"] = reference(related);
        }
        written
    }
}

fn reference(pod: &Pod) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "namespace": pod.namespace(),
        "name": pod.name,
        "uid": &*pod.uid,
        "resourceVersion": pod.resource_version,
    })
}

/// A note as the API server takes it.
fn shortened(note: &str) -> String {
    const END: &str = " ...";
    if note.len() <= LONGEST_NOTE {
        return note.to_owned();
    }
    let mut end = LONGEST_NOTE - END.len();
    while !note.is_char_boundary(end) {
        end -= 1;
    }
    format!("{}{END}", &note[..end])
}

fn nanos() -> u128 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |time| time.as_nanos())
}

/// The time with microseconds, as the API has it there.
fn micro_now() -> String {
    Timestamp::now()
        .strftime("%Y-%m-%dT%H:%M:%S%.6fZ")
        .to_string()
}
