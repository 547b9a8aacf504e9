//! The kubelet's Events about pods, containers and the node, recorded through [`reconcile::events`].

use k8s_openapi::api::core::v1::{ObjectReference, Pod};
use kube::Client;
use reconcile::events::{self, EventType};

use crate::base::pod::{Member, PodExt};

/// Records the kubelet's events. Clones share one writer.
#[derive(Clone, Debug)]
pub(crate) struct Recorder(events::Recorder);

impl Recorder {
    /// Spawns the writer for the node `host`. It ends after the last clone is dropped.
    #[must_use]
    pub(crate) fn start(client: Client, host: &str) -> Self {
        Self(events::Recorder::on_node(&client, "kubelet", host))
    }

    /// Records an event about a pod, or about one of its containers.
    pub(crate) fn pod(
        &self,
        pod: &Pod,
        member: Option<&Member<'_>>,
        event_type: EventType,
        reason: &str,
        message: impl Into<String>,
    ) {
        let object = ObjectReference {
            namespace: Some(pod.namespace().to_owned()),
            field_path: member.map(Member::field_path),
            ..reference("Pod", pod.name(), pod.uid())
        };
        self.record(object, event_type, reason, message.into());
    }

    /// Records an event about the node.
    pub(crate) fn node(
        &self,
        name: &str,
        event_type: EventType,
        reason: &str,
        message: impl Into<String>,
    ) {
        // Kubernetes' kubelet uses the node's name as its UID here, and tools rely on that.
        self.record(
            reference("Node", name, name),
            event_type,
            reason,
            message.into(),
        );
    }

    fn record(
        &self,
        object: ObjectReference,
        event_type: EventType,
        reason: &str,
        message: String,
    ) {
        let event = events::Event::new(object, event_type, reason.to_owned(), message);
        tracing::debug!(?event, "recording event");
        self.0.publish(event);
    }
}

fn reference(kind: &str, name: &str, uid: &str) -> ObjectReference {
    ObjectReference {
        api_version: Some("v1".to_owned()),
        kind: Some(kind.to_owned()),
        name: Some(name.to_owned()),
        uid: Some(uid.to_owned()),
        ..ObjectReference::default()
    }
}
