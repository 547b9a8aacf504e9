//! The objects of a shared collection as JSON, in the order of their last change.

use std::borrow::Cow;
use std::cell::LazyCell;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use api::wire::json::span;
use kube::Resource;
use kube::api::ApiResource;
use kube::core::{DynamicResourceScope, ObjectMeta};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::json;
use serde_json::value::RawValue;

use super::query::{CURSOR_PREFIX, Continue, Filter, Page};
use crate::informer::Key;
use crate::list_watch::Event;

/// A watch that is more deletions behind expires, and its informer lists the mirror again.
pub(super) const MAX_TOMBSTONES: usize = 256;

/// The changes after a cursor are no longer known.
pub(super) struct Expired;

#[derive(Default)]
pub(super) struct Mirror {
    /// Objects and tombstones, by the sequence number of their last change.
    entries: BTreeMap<u64, Box<Object>>,
    /// The sequence numbers of the objects that exist.
    live: BTreeMap<Key, u64>,
    tombstones: VecDeque<u64>,
    latest: u64,
    /// The oldest valid cursor; 0 before the first list.
    oldest: u64,
    /// The objects of a list in progress.
    listed: Option<Vec<Object>>,
}

/// An object, with only its identity and type decoded. Decoded labels would take more memory than all of its JSON.
#[derive(Clone)]
pub(super) struct Object {
    metadata: ObjectMeta,
    spec_type: Option<String>,
    /// `None` in a tombstone.
    json: Option<Arc<str>>,
}

impl Mirror {
    pub(super) fn is_synced(&self) -> bool {
        self.oldest > 0
    }

    /// Returns whether readers see a change.
    pub(super) fn apply(&mut self, event: Event<Object>) -> bool {
        match (event, &mut self.listed) {
            (Event::ListStarted, listed) => *listed = Some(Vec::new()),
            (Event::Applied(object), Some(listed)) => listed.push(object),
            (Event::Applied(object), None) => self.insert(object),
            (Event::Deleted(metadata), _) => self.insert(Object {
                metadata,
                spec_type: None,
                json: None,
            }),
            // The few fields of an `Object` decode whenever its identity does.
            (Event::Undecodable(_), _) => {}
            // The store may have been restored, so the informers list again too.
            (Event::ListDone(_), listed) => {
                let objects = listed.take().unwrap_or_default();
                *self = Self {
                    latest: self.latest + 1,
                    ..Self::default()
                };
                for object in objects {
                    self.insert(object);
                }
                self.oldest = self.latest;
            }
        }
        self.listed.is_none()
    }

    /// The response to a list, in the order of the keys.
    pub(super) fn list(&self, filter: &Filter, page: &Page) -> String {
        let (cursor, first) = match &page.start {
            Some(start) => (start.cursor, start.next.clone()),
            None => (self.latest, Key::default()),
        };
        let mut selected = self.live.range(first..).filter_map(|(key, sequence)| {
            let object = self.entries.get(sequence).filter(|it| it.has_key(filter))?;
            Some((key, object.json_if_selected(filter)?))
        });
        let items = selected.by_ref().take(page.limit);
        let items: Vec<&str> = items.map(|(_, json)| json).collect();
        let mut metadata = version(cursor);
        if let Some((next, _)) = selected.next() {
            let next = next.clone();
            metadata["continue"] = Continue { cursor, next }.token().into();
        }
        format!(r#"{{"metadata":{metadata},"items":[{}]}}"#, items.join(","))
    }

    /// The next line of a watch. A changed object that is not selected is reported as deleted, since it may have been
    /// selected before; informers ignore the deletion of an unknown object.
    pub(super) fn next_event(
        &self,
        cursor: &mut u64,
        filter: &Filter,
    ) -> Result<Option<String>, Expired> {
        if *cursor < self.oldest {
            return Err(Expired);
        }
        for (sequence, object) in self
            .entries
            .range((Bound::Excluded(*cursor), Bound::Unbounded))
        {
            *cursor = *sequence;
            if object.has_key(filter) {
                return Ok(Some(match object.json_if_selected(filter) {
                    Some(json) => line("MODIFIED", json),
                    None => line("DELETED", json!({"metadata": object.metadata})),
                }));
            }
        }
        Ok(None)
    }

    fn insert(&mut self, object: Object) {
        self.latest += 1;
        let key = Key::of(&object.metadata);
        let previous = if object.json.is_some() {
            self.live.insert(key, self.latest)
        } else {
            self.tombstones.push_back(self.latest);
            self.live.remove(&key)
        };
        if let Some(previous) = previous {
            self.entries.remove(&previous);
        }
        self.entries.insert(self.latest, Box::new(object));
        if self.tombstones.len() > MAX_TOMBSTONES
            && let Some(dropped) = self.tombstones.pop_front()
        {
            self.entries.remove(&dropped);
            self.oldest = dropped;
        }
    }
}

/// The last line of a watch, from which the next one resumes.
pub(super) fn bookmark(cursor: u64) -> String {
    line("BOOKMARK", json!({"metadata": version(cursor)}))
}

fn version(cursor: u64) -> serde_json::Value {
    json!({"resourceVersion": format!("{CURSOR_PREFIX}{cursor}")})
}

fn line(kind: &str, object: impl std::fmt::Display) -> String {
    format!("{{\"type\":\"{kind}\",\"object\":{object}}}\n")
}

impl Object {
    fn has_key(&self, filter: &Filter) -> bool {
        (filter.namespace.is_none() || filter.namespace == self.metadata.namespace)
            && (filter.name.is_none() || filter.name == self.metadata.name)
    }

    fn json_if_selected(&self, filter: &Filter) -> Option<&str> {
        let json = self.json.as_deref()?;
        let labels = LazyCell::new(|| labels_of(json).unwrap_or_default());
        let is_selected = (filter.spec_type.is_none() || filter.spec_type == self.spec_type)
            && filter
                .labels
                .matches(|key| labels.get(key).map(String::as_str));
        is_selected.then_some(json)
    }

    pub(super) fn parse(json: Arc<str>) -> serde_json::Result<Self> {
        #[derive(Deserialize)]
        struct Outline {
            metadata: Metadata,
            spec: Option<Spec>,
        }
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Metadata {
            namespace: Option<String>,
            name: Option<String>,
            uid: Option<String>,
            resource_version: Option<String>,
        }
        #[derive(Deserialize)]
        struct Spec {
            r#type: Option<String>,
        }
        let Outline { metadata, spec } = serde_json::from_str(&json)?;
        Ok(Self {
            metadata: ObjectMeta {
                namespace: metadata.namespace,
                name: metadata.name,
                uid: metadata.uid,
                resource_version: metadata.resource_version,
                ..ObjectMeta::default()
            },
            spec_type: spec.and_then(|it| it.r#type),
            json: Some(json),
        })
    }
}

fn labels_of(json: &str) -> Option<BTreeMap<String, String>> {
    let span = span::find(json.as_bytes(), &["metadata", "labels"])?;
    serde_json::from_str(&json[span]).ok()
}

impl<'de> Deserialize<'de> for Object {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Box::<RawValue>::deserialize(deserializer)?;
        Self::parse(json.get().into()).map_err(D::Error::custom)
    }
}

impl Resource for Object {
    type DynamicType = ApiResource;
    type Scope = DynamicResourceScope;

    fn kind(resource: &ApiResource) -> Cow<'_, str> {
        Cow::from(&resource.kind)
    }

    fn group(resource: &ApiResource) -> Cow<'_, str> {
        Cow::from(&resource.group)
    }

    fn version(resource: &ApiResource) -> Cow<'_, str> {
        Cow::from(&resource.version)
    }

    fn plural(resource: &ApiResource) -> Cow<'_, str> {
        Cow::from(&resource.plural)
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
