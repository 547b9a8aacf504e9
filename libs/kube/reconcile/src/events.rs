//! The event recorder: writes Kubernetes Events in the background.
//!
//! Recording never blocks. An event is dropped if the queue is full or its write fails, but a `v1` Event waits about
//! 100 s for a server that cannot be reached.
//!
//! Each component uses the API that its Kubernetes counterpart uses, which is also what its RBAC role allows:
//!
//! | component | API | a repeated event |
//! |---|---|---|
//! | controllers | `v1` | increments `count`; rate-limited per object |
//! | kubelet | `v1` | the same, and similar events are aggregated |
//! | scheduler | `events.k8s.io/v1` | extends `series` |

mod core_v1;
mod correlator;
mod events_v1;
#[cfg(test)]
mod tests;

use std::borrow::Cow;

use faults::FailureLog;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::{Client, Resource};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use crate::Error;
use core_v1::Source;
use correlator::Policy;

/// How many events may wait to be written; further ones are dropped.
const QUEUE_CAPACITY: usize = 1000;

/// The `type` of an Event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EventType {
    /// Routine information.
    Normal,
    /// Something failed or may need attention.
    Warning,
}

impl EventType {
    fn name(self) -> &'static str {
        match self {
            Self::Normal => "Normal",
            Self::Warning => "Warning",
        }
    }
}

/// An event to record.
#[derive(Clone, Debug, PartialEq)]
pub struct Event {
    /// The object that the event is about.
    pub regarding: ObjectReference,
    /// `Normal` or `Warning`.
    pub event_type: EventType,
    /// The cause, as one UpperCamelCase word.
    pub reason: Cow<'static, str>,
    /// The description for people; `note` in `events.k8s.io`.
    pub message: String,
    /// What was being done. Written only to `events.k8s.io`.
    pub action: &'static str,
    /// A second object that is involved. Written only to `events.k8s.io`.
    pub related: Option<ObjectReference>,
    /// The `reportingController`, which varies with the scheduler's profile. Written only to `events.k8s.io`.
    pub controller: String,
}

impl Event {
    /// An event without the fields that only `events.k8s.io` has.
    pub fn new(
        regarding: ObjectReference,
        event_type: EventType,
        reason: impl Into<Cow<'static, str>>,
        message: impl Into<String>,
    ) -> Self {
        Self {
            regarding,
            event_type,
            reason: reason.into(),
            message: message.into(),
            action: "",
            related: None,
            controller: String::new(),
        }
    }

    /// The namespace of the Event; `default` for a cluster-scoped object.
    fn namespace(&self) -> &str {
        let namespace = self.regarding.namespace.as_deref();
        namespace.filter(|it| !it.is_empty()).unwrap_or("default")
    }

    /// A unique name for a new Event.
    fn new_name(&self, now: Timestamp) -> String {
        let object = self.regarding.name.as_deref().unwrap_or_default();
        format!("{object}.{:x}", now.as_nanosecond())
    }
}

/// Queues the events of one component. Clones share the queue; the writer ends after the last one is dropped.
#[derive(Clone, Debug)]
pub struct Recorder {
    queue: mpsc::Sender<Event>,
}

impl Recorder {
    /// Spawns a writer of `v1` Events for a controller. `kubectl describe` shows `component` as their source.
    #[must_use]
    pub fn new(client: &Client, component: &'static str) -> Self {
        let source = Source {
            component,
            host: None,
        };
        Self::spawn(client, source, Policy::Deduplicate)
    }

    /// Spawns a writer of `v1` Events for a component on the node `host`. It aggregates similar events.
    #[must_use]
    pub fn on_node(client: &Client, component: &'static str, host: &str) -> Self {
        let source = Source {
            component,
            host: Some(host.to_owned()),
        };
        Self::spawn(client, source, Policy::Aggregate)
    }

    fn spawn(client: &Client, source: Source, policy: Policy) -> Self {
        let (queue, events) = mpsc::channel(QUEUE_CAPACITY);
        tokio::spawn(core_v1::run(client.clone(), source, policy, events));
        Self { queue }
    }

    /// Returns a recorder of `events.k8s.io/v1` Events for a process on `host`, and its writer, which the caller
    /// must poll.
    pub fn events_v1(client: Client, host: String) -> (Self, impl Future<Output = ()> + Send) {
        let (queue, events) = mpsc::channel(QUEUE_CAPACITY);
        (Self { queue }, events_v1::run(client, host, events))
    }

    /// Records an event about `object`.
    pub fn record<K: Resource<DynamicType = ()>>(
        &self,
        object: &K,
        event_type: EventType,
        reason: &'static str,
        message: impl Into<String>,
    ) {
        self.record_ref(object.object_ref(&()), event_type, reason, message);
    }

    /// Records an event about the object that `reference` names.
    pub fn record_ref(
        &self,
        reference: ObjectReference,
        event_type: EventType,
        reason: &'static str,
        message: impl Into<String>,
    ) {
        self.publish(Event::new(reference, event_type, reason, message));
    }

    /// Queues an event, or drops it if the queue is full.
    pub fn publish(&self, event: Event) {
        if let Err(error) = self.queue.try_send(event) {
            let event = error.into_inner();
            let (object, reason) = (event.regarding.name, event.reason);
            tracing::debug!(object, %reason, "failed to queue event, dropping it");
        }
    }
}

/// Logs the result of a write. Events in a namespace that is being deleted are expected to fail.
fn track(failures: &FailureLog, source: &str, result: Result<(), Error>) {
    if !result.as_ref().is_err_and(Error::is_namespace_gone) {
        failures.track("write events", source, &result);
    }
}

/// A reference as JSON, without empty fields.
fn reference_json(reference: &ObjectReference) -> Value {
    let mut json = json!(reference);
    if let Some(fields) = json.as_object_mut() {
        fields.retain(|_, value| value != "");
    }
    json
}
