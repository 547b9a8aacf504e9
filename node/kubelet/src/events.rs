//! Events: what the kubelet tells people about pods and the node.
//!
//! Telling never waits. What repeats is counted in one event, what comes in floods is left out
//! ([correlate]); one task writes.

mod correlate;
#[cfg(test)]
mod tests;

use correlate::{Correlator, Write};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use reconcile::call;
use reconcile::discovery::Resource;
use serde_json::{Value, json};
use tokio::sync::mpsc;

use crate::pod::{Member, PodExt};

/// Events that wait to be written; further ones are dropped.
const WAITING: usize = 1000;
/// What events say they come from.
const COMPONENT: &str = "kubelet";

/// Whether something is as it should be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// It is.
    Normal,
    /// Somebody may have to look.
    Warning,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::Normal => "Normal",
            Self::Warning => "Warning",
        }
    }
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Event {
    /// Whom it happened to.
    pub object: Object,
    /// See there.
    pub kind: Kind,
    /// A word.
    pub reason: String,
    /// A sentence.
    pub message: String,
}

/// Whom events are about.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Object {
    /// `Pod` or `Node`.
    pub kind: String,
    /// Empty for nodes.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its id.
    pub uid: String,
    /// The part of it that is meant.
    pub field_path: String,
}

/// Takes events. Clones tell the same task.
#[derive(Clone, Debug)]
pub struct Recorder {
    queue: mpsc::Sender<Event>,
}

impl Recorder {
    /// Starts the task that writes, as the node `host`. It ends with the last recorder.
    #[must_use]
    pub fn start(client: Client, host: &str) -> Self {
        let (queue, events) = mpsc::channel(WAITING);
        tokio::spawn(write_all(client, host.to_owned(), events));
        Self { queue }
    }

    /// Tells of a pod, or of one of its containers.
    pub fn pod(
        &self,
        pod: &Pod,
        member: Option<&Member<'_>>,
        kind: Kind,
        reason: &str,
        message: impl Into<String>,
    ) {
        let object = Object {
            kind: "Pod".to_owned(),
            namespace: pod.namespace().to_owned(),
            name: pod.name().to_owned(),
            uid: pod.uid().to_owned(),
            field_path: member.map(Member::field_path).unwrap_or_default(),
        };
        self.tell(object, kind, reason, message.into());
    }

    /// Tells of the node.
    pub fn node(&self, name: &str, kind: Kind, reason: &str, message: impl Into<String>) {
        let object = Object {
            kind: "Node".to_owned(),
            name: name.to_owned(),
            // Upstream's kubelet has always put the name here, and tools look for it.
            uid: name.to_owned(),
            ..Object::default()
        };
        self.tell(object, kind, reason, message.into());
    }

    fn tell(&self, object: Object, kind: Kind, reason: &str, message: String) {
        let event = Event {
            object,
            kind,
            reason: reason.to_owned(),
            message,
        };
        tracing::debug!(?event, "told");
        if self.queue.try_send(event).is_err() {
            tracing::debug!("too many events to tell all");
        }
    }
}

async fn write_all(client: Client, host: String, mut events: mpsc::Receiver<Event>) {
    let mut correlator = Correlator::default();
    let failures = reconcile::FailureLog::default();
    while let Some(event) = events.recv().await {
        let now = Timestamp::now();
        let Some(write) = correlator.take(event, now) else {
            continue;
        };
        // An event that cannot be written is dropped, as upstream drops it.
        match put(&client, &host, &write, now).await {
            Err(error) if error.is_namespace_gone() => {}
            result => failures.track("write events", &host, &result),
        }
    }
}

async fn put(
    client: &Client,
    host: &str,
    write: &Write,
    now: Timestamp,
) -> Result<(), reconcile::Error> {
    let events = Resource::core("events", "Event", true);
    let namespace = match write.event.object.namespace.as_str() {
        "" => "default",
        namespace => namespace,
    };
    if write.count > 1 {
        let path = events.object(namespace, &write.name);
        let edited = call::edit(client, &path, |event| {
            event["count"] = write.count.into();
            event["lastTimestamp"] = time(now).into();
            event["message"] = write.event.message.clone().into();
            Ok(true)
        });
        if edited.await?.is_some() {
            return Ok(());
        }
    }
    let event = object(host, namespace, write, now);
    call::create(client, &events.collection(namespace), &event).await?;
    Ok(())
}

fn time(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

fn object(host: &str, namespace: &str, write: &Write, now: Timestamp) -> Value {
    let Event {
        object,
        kind,
        reason,
        message,
    } = &write.event;
    let mut about = json!({
        "apiVersion": "v1",
        "kind": object.kind,
        "name": object.name,
        "uid": object.uid,
    });
    for (key, value) in [
        ("namespace", &object.namespace),
        ("fieldPath", &object.field_path),
    ] {
        if !value.is_empty() {
            about[key] = value.clone().into();
        }
    }
    json!({
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": { "name": write.name, "namespace": namespace },
        "involvedObject": about,
        "type": kind.name(),
        "reason": reason,
        "message": message,
        "source": { "component": COMPONENT, "host": host },
        "reportingComponent": COMPONENT,
        "reportingInstance": host,
        "firstTimestamp": time(write.first),
        "lastTimestamp": time(now),
        "count": write.count,
    })
}
