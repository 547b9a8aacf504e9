//! Conversion webhooks, which convert custom resources between the versions of a CRD.
//!
//! The watch cache holds each object in the version it was stored in. Lists and watches of another version convert
//! cache entries in batches, and share the results, so that an object is converted once per revision.

mod review;

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::status::Reason;
use lru::LruCache;
use parking_lot::Mutex;
use serde_json::Value;

use self::review::Failure;
use super::Shapes;
use crate::cache::{Entry, ObjectShape};
use crate::fault::{Result, Status};
use crate::webhook_endpoint::{Caller, Endpoint, review_version};

const TIMEOUT: Duration = Duration::from_secs(30);
/// A batch ends with the object that brings it to this many bytes, or objects.
const BATCH_BYTES: usize = 1024 * 1024;
const BATCH_OBJECTS: usize = 500;
/// The most bytes of converted objects that one version keeps.
const KEPT_BYTES: usize = 16 * 1024 * 1024;

/// The conversion webhook of a CRD, as one of its served versions uses it.
#[derive(Debug)]
pub(crate) struct Converter {
    endpoint: Endpoint,
    /// The version of `ConversionReview` that the webhook gets.
    review_version: Option<&'static str>,
    /// The served version, with its group.
    api_version: String,
    kind: String,
    shapes: Arc<Shapes>,
    kept: Mutex<ConvertedCache>,
}

/// Entries in the served version, by key and revision.
#[derive(Debug)]
struct ConvertedCache {
    entries: LruCache<(Box<str>, i64), Arc<Entry>>,
    bytes: usize,
}

impl Converter {
    /// Returns the converter for one version of a CRD, if the CRD has a webhook.
    pub(super) fn of(spec: &Value, version: &str, shapes: &Arc<Shapes>) -> Option<Self> {
        let webhook = &spec["conversion"]["webhook"];
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        (spec["conversion"]["strategy"] == "Webhook").then(|| Self {
            endpoint: Endpoint::new(&webhook["clientConfig"], TIMEOUT),
            review_version: review_version(&webhook["conversionReviewVersions"]),
            api_version: format!("{}/{version}", text(&spec["group"])),
            kind: text(&spec["names"]["kind"]),
            shapes: shapes.clone(),
            kept: Mutex::new(ConvertedCache {
                entries: LruCache::unbounded(),
                bytes: 0,
            }),
        })
    }

    /// Whether an object of this `apiVersion` has to be converted to the served version.
    pub(crate) fn is_needed(&self, api_version: &str) -> bool {
        api_version != self.api_version
    }

    /// Converts an object, which has its `apiVersion` and `kind`, and prunes the result.
    pub(crate) async fn convert(
        &self,
        caller: Caller<'_>,
        object: &mut Value,
        to: &str,
    ) -> Result<()> {
        if object["apiVersion"] != to {
            let converted = self.call(caller, std::slice::from_ref(object), to).await?;
            *object = converted.into_iter().next().unwrap_or_default();
        }
        Ok(())
    }

    /// Converts one cache entry to the served version. It always calls the webhook, as Kubernetes does for a GET.
    pub(crate) async fn entry(
        &self,
        caller: Caller<'_>,
        shape: &ObjectShape,
        entry: Arc<Entry>,
    ) -> Result<Arc<Entry>> {
        if entry.bare.is_err() || !self.is_needed(&entry.version) {
            return Ok(entry);
        }
        let mut object = self.object_of(&entry)?;
        self.convert(caller, &mut object, &self.api_version).await?;
        Ok(entry_of(&entry, object, shape))
    }

    /// Replaces cache entries by their form in the served version.
    pub(crate) async fn entries(
        &self,
        caller: Caller<'_>,
        shape: &ObjectShape,
        entries: &mut [Arc<Entry>],
    ) -> Result<()> {
        let mut next = 0;
        while next < entries.len() {
            let (mut places, mut objects, mut bytes) = (Vec::new(), Vec::new(), 0);
            while next < entries.len() && bytes < BATCH_BYTES && places.len() < BATCH_OBJECTS {
                let entry = &mut entries[next];
                if entry.bare.is_ok() && self.is_needed(&entry.version) {
                    let kept = self.kept.lock().get(entry);
                    if let Some(kept) = kept {
                        *entry = kept;
                    } else {
                        places.push(next);
                        objects.push(self.object_of(entry)?);
                        bytes += entry.size();
                    }
                }
                next += 1;
            }
            if objects.is_empty() {
                continue;
            }
            let converted = self.call(caller, &objects, &self.api_version).await?;
            for (at, object) in places.into_iter().zip(converted) {
                entries[at] = entry_of(&entries[at], object, shape);
                self.kept.lock().add(entries[at].clone());
            }
        }
        Ok(())
    }

    fn object_of(&self, entry: &Entry) -> Result<Value> {
        let mut object = entry.tree().map_err(Status::internal)?;
        object["apiVersion"] = (*entry.version).into();
        object["kind"] = (*self.kind).into();
        Ok(object)
    }

    /// Converts objects that are not in the version `to`, in one call.
    async fn call(&self, caller: Caller<'_>, objects: &[Value], to: &str) -> Result<Vec<Value>> {
        let failed = |message: String| Status::failure(Reason::Unknown, message);
        let mut versions = objects.iter().filter_map(|it| it["apiVersion"].as_str());
        let from = versions.clone().next().unwrap_or_default();
        if let Some(unknown) = versions.find(|version| self.shapes.schema(version).is_none()) {
            return Err(failed(format!(
                "request to convert CR from an invalid group/version: {unknown}"
            )));
        }
        let started = Instant::now();
        let outcome = review::call(&self.endpoint, self.review_version, caller, objects, to).await;
        let failure = outcome.as_ref().err().map(Failure::label);
        caller
            .settings
            .metrics
            .conversion(failure, started.elapsed());
        let mut converted = outcome.map_err(|failure| {
            let kind = &self.kind;
            failed(format!(
                "conversion webhook for {from}, Kind={kind} {failure}"
            ))
        })?;
        for object in &mut converted {
            self.shapes.prune_by_own_version(object);
        }
        Ok(converted)
    }
}

impl ConvertedCache {
    fn get(&mut self, stored: &Entry) -> Option<Arc<Entry>> {
        let key = (stored.key.clone(), stored.revision);
        self.entries.get(&key).cloned()
    }

    fn add(&mut self, entry: Arc<Entry>) {
        self.bytes += entry.size();
        let replaced = self.entries.put((entry.key.clone(), entry.revision), entry);
        self.bytes -= replaced.map_or(0, |replaced| replaced.size());
        while self.bytes > KEPT_BYTES
            && let Some((_, evicted)) = self.entries.pop_lru()
        {
            self.bytes -= evicted.size();
        }
    }
}

/// Builds the entry of a converted object. It gets no defaults: reads apply only those of the stored version.
fn entry_of(stored: &Entry, converted: Value, shape: &ObjectShape) -> Arc<Entry> {
    let shape = ObjectShape {
        shapes: None,
        ..shape.clone()
    };
    let (key, revision) = (&stored.key, stored.revision);
    Arc::new(Entry::new(key, revision, Ok(converted), &shape))
}
