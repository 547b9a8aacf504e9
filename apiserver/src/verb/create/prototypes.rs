//! Recently created pods, by the requests that they were created for.

use std::sync::Arc;

use bytes::Bytes;
use lru::LruCache;
use parking_lot::Mutex;

use crate::authn::User;
use crate::verb::admit::Reads;

/// Enough for about 200 pod templates. The least recently used are dropped first.
const MAX_BYTES: usize = 4 << 20;
/// About what a prototype takes besides its three encodings and its user.
const OVERHEAD_BYTES: usize = 2 << 10;

/// The pods that replicas are copied from.
pub(crate) struct Prototypes(Mutex<State>);

struct State {
    prototypes: LruCache<Template, Arc<Prototype>>,
    bytes: usize,
}

/// What the requests for replicas of one pod have in common.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct Template {
    pub(super) namespace: String,
    pub(super) field_manager: String,
    /// If it has `metadata.name`, that is empty.
    pub(super) body: Vec<u8>,
}

/// A pod as it was stored, and what that depended on besides its [`Template`].
pub(super) struct Prototype {
    pub(super) user: User,
    pub(super) reads: Reads,
    pub(super) json: Bytes,
    pub(super) message: Bytes,
    /// The random name that admission gave to the volume of the service account's token.
    pub(super) token_volume: Option<String>,
}

impl Default for Prototypes {
    fn default() -> Self {
        Self(Mutex::new(State {
            prototypes: LruCache::unbounded(),
            bytes: 0,
        }))
    }
}

impl Prototypes {
    pub(super) fn get(&self, template: &Template) -> Option<Arc<Prototype>> {
        self.0.lock().prototypes.get(template).cloned()
    }

    pub(super) fn insert(&self, template: Template, prototype: Prototype) {
        let mut state = self.0.lock();
        state.bytes += memory(&template, &prototype);
        if let Some((template, replaced)) = state.prototypes.push(template, Arc::new(prototype)) {
            state.bytes -= memory(&template, &replaced);
        }
        while state.bytes > MAX_BYTES
            && let Some((template, oldest)) = state.prototypes.pop_lru()
        {
            state.bytes -= memory(&template, &oldest);
        }
    }
}

fn memory(template: &Template, prototype: &Prototype) -> usize {
    let encodings = template.body.len() + prototype.json.len() + prototype.message.len();
    OVERHEAD_BYTES + encodings + user_memory(&prototype.user)
}

/// A user of an identity provider may be in thousands of groups.
fn user_memory(user: &User) -> usize {
    [&user.name, &user.uid]
        .into_iter()
        .chain(&user.groups)
        .chain(user.extra.keys())
        .chain(user.extra.values().flatten())
        .map(|text| size_of::<String>() + text.len())
        .sum()
}

#[cfg(test)]
mod tests;
