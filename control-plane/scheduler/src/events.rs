//! The scheduler's Events about pods, which go to `events.k8s.io` through [`reconcile::events`].

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use reconcile::events::{Event, EventType, Recorder};

use crate::view::Pod;

/// Returns a recorder and its writer, which the caller must poll.
pub(crate) fn new(client: Client) -> (Recorder, impl Future<Output = ()> + Send) {
    let host = rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned();
    Recorder::events_v1(client, host)
}

/// An event about `pod`, reported by the pod's scheduler profile.
pub(crate) fn about(
    pod: &Pod,
    event_type: EventType,
    reason: &'static str,
    action: &'static str,
    note: String,
) -> Event {
    Event {
        action,
        controller: pod.scheduler.clone(),
        ..Event::new(reference(pod), event_type, reason, note)
    }
}

/// The reference to `pod` in an event.
pub(crate) fn reference(pod: &Pod) -> ObjectReference {
    ObjectReference {
        api_version: Some("v1".to_owned()),
        kind: Some("Pod".to_owned()),
        namespace: Some(pod.namespace().to_owned()),
        name: Some(pod.name.clone()),
        uid: Some(pod.uid.to_string()),
        resource_version: Some(pod.resource_version.clone()),
        field_path: None,
    }
}
