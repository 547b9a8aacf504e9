//! The writer of `events.k8s.io/v1` Events: creates one, and patches its `series` when it repeats.
//!
//! Source of the rules: client-go, `tools/events`.

use std::borrow::Cow;
use std::collections::HashMap;
use std::time::Duration;

use faults::FailureLog;
use futures::StreamExt as _;
use jiff::Timestamp;
use kube::Client;
use kube::api::{Patch, PatchParams};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::{Event, reference_json, track};
use crate::resource::Resource;
use crate::{Error, call, informer};

/// How many events are written concurrently.
const CONCURRENCY: usize = 8;
/// An event that repeats within this time continues its series.
const SERIES_TIMEOUT: Duration = Duration::from_secs(6 * 60);
/// The longest note that the API server accepts, in bytes.
const MAX_NOTE_LENGTH: usize = 1024;

/// The object's UID and the reason: events that differ only in their notes form one series.
type SeriesKey = (Option<String>, Cow<'static, str>);

struct Series {
    name: String,
    count: u32,
    last: Instant,
}

struct Writer {
    client: Client,
    host: String,
    series: Mutex<HashMap<SeriesKey, Series>>,
    /// When expired series were last removed.
    swept: Mutex<Instant>,
}

/// Writes events until the queue is closed.
pub(super) async fn run(client: Client, host: String, mut events: mpsc::Receiver<Event>) {
    let writer = &Writer {
        client,
        host,
        series: Mutex::default(),
        swept: Mutex::new(Instant::now()),
    };
    let failures = &FailureLog::default();
    futures::stream::poll_fn(|context| events.poll_recv(context))
        .for_each_concurrent(CONCURRENCY, |event| async move {
            track(failures, &event.controller, writer.write(&event).await);
        })
        .await;
}

impl Writer {
    async fn write(&self, event: &Event) -> Result<(), Error> {
        let resource = Resource {
            group: "events.k8s.io".to_owned(),
            ..Resource::core("events", "Event", true)
        };
        let time = Timestamp::now()
            .strftime("%Y-%m-%dT%H:%M:%S%.6fZ")
            .to_string();
        let (name, count) = self.observe(event, Instant::now());
        if count == 1 {
            let path = resource.collection(event.namespace());
            call::submit(&self.client, &path, &self.object(event, &name, &time)).await?;
        } else if count.is_power_of_two() {
            // The second occurrence starts the series; after that its count may lag.
            let patch = Patch::Merge(json!({"series": {"count": count, "lastObservedTime": time}}));
            let api = informer::lenient_api(&self.client, &resource, event.namespace());
            api.patch(&name, &PatchParams::default(), &patch).await?;
        }
        Ok(())
    }

    /// Counts an occurrence. Returns the name of its Event and the length of the series.
    fn observe(&self, event: &Event, now: Instant) -> (String, u32) {
        let mut all = self.series.lock();
        let is_live = |series: &Series| now.duration_since(series.last) < SERIES_TIMEOUT;
        let mut swept = self.swept.lock();
        if now.duration_since(*swept) >= SERIES_TIMEOUT {
            all.retain(|_, series| is_live(series));
            *swept = now;
        }
        let key = (event.regarding.uid.clone(), event.reason.clone());
        if all.get(&key).is_some_and(|series| !is_live(series)) {
            all.remove(&key);
        }
        let series = all.entry(key).or_insert_with(|| Series {
            name: event.new_name(Timestamp::now()),
            count: 0,
            last: now,
        });
        series.count += 1;
        series.last = now;
        (series.name.clone(), series.count)
    }

    fn object(&self, event: &Event, name: &str, time: &str) -> Value {
        let mut object = json!({
            "apiVersion": "events.k8s.io/v1",
            "kind": "Event",
            "metadata": {"name": name, "namespace": event.namespace()},
            "eventTime": time,
            "reportingController": event.controller,
            "reportingInstance": format!("{}-{}", event.controller, self.host),
            "type": event.event_type.name(),
            "reason": event.reason,
            "action": event.action,
            "note": truncate(&event.message),
            "regarding": reference_json(&event.regarding),
        });
        if let Some(related) = &event.related {
            object["related"] = reference_json(related);
        }
        object
    }
}

fn truncate(note: &str) -> String {
    const ELLIPSIS: &str = " ...";
    if note.len() <= MAX_NOTE_LENGTH {
        return note.to_owned();
    }
    let mut end = MAX_NOTE_LENGTH - ELLIPSIS.len();
    while !note.is_char_boundary(end) {
        end -= 1;
    }
    format!("{}{ELLIPSIS}", &note[..end])
}
