//! The writer of `v1` Events: creates one, and patches its `count` when it repeats.

use std::time::Duration;

use faults::FailureLog;
use jiff::Timestamp;
use kube::Client;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::correlator::{Correlated, Correlator, Policy};
use super::{Event, reference_json, track};
use crate::resource::Resource;
use crate::{Error, call, informer};

/// The seconds before each retry of a write that got no response.
const RETRY_DELAYS: [u64; 12] = [1, 2, 4, 8, 10, 10, 10, 10, 10, 10, 10, 10];

/// The `source` of an Event.
pub(super) struct Source {
    pub(super) component: &'static str,
    pub(super) host: Option<String>,
}

/// Writes events one by one until the queue is closed.
pub(super) async fn run(
    client: Client,
    source: Source,
    policy: Policy,
    mut events: mpsc::Receiver<Event>,
) {
    let mut correlator = Correlator::new(policy);
    let failures = FailureLog::default();
    while let Some(event) = events.recv().await {
        let now = Timestamp::now();
        if let Some(mut correlated) = correlator.correlate(event, now) {
            let mut delays = RETRY_DELAYS.into_iter().map(Duration::from_secs);
            let result = loop {
                let result = write(&client, &source, &mut correlator, &mut correlated, now).await;
                match (result, delays.next()) {
                    (Err(error), Some(delay)) if error.code().is_none() && !events.is_closed() => {
                        tokio::time::sleep(delay).await
                    }
                    // Only the response to an earlier attempt was lost.
                    (Err(error), _) if error.is_already_exists() => break Ok(()),
                    (result, _) => break result,
                }
            };
            track(
                &failures,
                source.host.as_deref().unwrap_or(source.component),
                result,
            );
        }
    }
}

async fn write(
    client: &Client,
    source: &Source,
    correlator: &mut Correlator,
    correlated: &mut Correlated,
    now: Timestamp,
) -> Result<(), Error> {
    let resource = Resource::core("events", "Event", true);
    if correlated.count > 1 {
        let patch = Patch::Strategic(json!({
            "count": correlated.count,
            "lastTimestamp": seconds(now),
            "message": correlated.event.message,
        }));
        let api = informer::lenient_api(client, &resource, correlated.event.namespace());
        let patched = api
            .patch(&correlated.name, &PatchParams::default(), &patch)
            .await;
        match patched.map_err(Error::from) {
            Err(error) if error.is_not_found() => correlator.expired(correlated, now),
            result => return result.map(drop),
        }
    }
    let path = resource.collection(correlated.event.namespace());
    call::submit(client, &path, &object(source, correlated, now)).await
}

fn seconds(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

fn object(source: &Source, correlated: &Correlated, now: Timestamp) -> Value {
    let event = &correlated.event;
    let mut object = json!({
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": correlated.name, "namespace": event.namespace()},
        "involvedObject": reference_json(&event.regarding),
        "type": event.event_type.name(),
        "reason": event.reason,
        "message": event.message,
        "source": {"component": source.component},
        "reportingComponent": source.component,
        "firstTimestamp": seconds(correlated.first),
        "lastTimestamp": seconds(now),
        "count": correlated.count,
    });
    if let Some(host) = source.host.as_deref() {
        object["source"]["host"] = host.into();
        object["reportingInstance"] = host.into();
    }
    object
}
