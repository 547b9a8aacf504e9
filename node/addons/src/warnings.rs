//! Warning Events for problems that a controller finds again in every reconcile.

use std::collections::HashSet;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use reconcile::events::{EventType, Recorder};

/// The UID of the object, and the message.
type Problem = (Option<String>, String);

/// Records each problem once for as long as it lasts.
pub struct Warnings {
    events: Recorder,
    previous: HashSet<Problem>,
    current: HashSet<Problem>,
}

impl Warnings {
    /// `component` is the source of the Events.
    #[must_use]
    pub fn new(client: &Client, component: &'static str) -> Self {
        Self {
            events: Recorder::new(client, component),
            previous: HashSet::new(),
            current: HashSet::new(),
        }
    }

    /// Notes a problem of the current reconcile.
    pub fn add(&mut self, object: &ObjectReference, reason: &'static str, message: String) {
        let problem = (object.uid.clone(), message.clone());
        let is_old = self.previous.contains(&problem);
        if self.current.insert(problem) && !is_old {
            let events = &self.events;
            events.record_ref(object.clone(), EventType::Warning, reason, message);
        }
    }

    /// Ends a reconcile: a problem that it did not find is recorded again if it returns.
    pub fn finish(&mut self) {
        self.previous = std::mem::take(&mut self.current);
    }
}
