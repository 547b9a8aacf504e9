//! What a node has received from a distributor, and how the lines of a stream change it.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;

use kube::ResourceExt as _;

use super::assignment::Assignments;
use super::group::{Groups, Message};
use super::model::{PodInfo, Policy};

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Received {
    /// The cluster has no policy, and the server does not follow the pods.
    pub(super) is_idle: bool,
    pub(super) assignments: Assignments,
    pub(super) groups: Groups,
}

impl Received {
    /// Whether it may end a pod's isolation. A server that lags assigns the policies of the pod's former labels.
    pub(super) fn is_current_for(&self, pod: &PodInfo) -> bool {
        self.is_idle || self.assignments.is_current(pod)
    }
}

/// Reads one stream.
#[derive(Default)]
pub(super) struct Reader {
    /// The state in the making, until the stream is synced.
    initial: Received,
    is_synced: bool,
    /// The policies that take effect with the next [`Message::Assign`].
    staged: HashMap<Arc<str>, Arc<Policy>>,
}

impl Reader {
    /// Returns whether `current` is the state of this stream. Until then, it stays what an earlier stream has left.
    pub(super) fn read(&mut self, line: &[u8], current: &mut Option<Received>) -> io::Result<bool> {
        let state = if self.is_synced {
            current.get_or_insert_default()
        } else {
            &mut self.initial
        };
        match serde_json::from_slice(line)? {
            Message::Idle => {
                *self = Self::default();
                *current = Some(Received {
                    is_idle: true,
                    ..Received::default()
                });
                return Ok(true);
            }
            Message::Synced => {
                *current = Some(std::mem::take(state));
                self.is_synced = true;
            }
            Message::Policy(object) => {
                self.staged
                    .insert(object.name_any().into(), Arc::new(Policy::of(*object)));
            }
            Message::Assign(namespace, pods) => {
                let policies = std::mem::take(&mut self.staged);
                state
                    .assignments
                    .apply(namespace, policies, pods)
                    .map_err(io::Error::other)?;
            }
            message => state.groups.apply(message),
        }
        Ok(self.is_synced)
    }
}
