//! Writes by section: a first attempt of a frequent write, on an [excerpt](crate::excerpt) of the cached object.
//!
//! The verb decides with its usual admission, strategy and validation. The attempt counts only if it changes the
//! object without an error, a warning, a charge or a conflict. Otherwise it leaves no trace, and the verb starts again
//! on the whole object. Debug builds also decide on the whole object, and compare the bytes.

mod encoded;
mod managers;
pub(super) mod outlines;

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use serde_json::Value;

pub(super) use self::encoded::{Encoded, Version};
pub(super) use self::managers::{Created, FieldsText};
use super::admit::Admission;
use super::managed_fields;
use super::store::{self, Found};
use crate::cache::{Cache, Decompressor, Entry, Object};
use crate::excerpt::{self, Omitted, Outline};
use crate::fault::Result;
use crate::request_context::{FieldValidation, RequestContext};

/// Whether nothing needs the whole object of a request, and a faulty body would cause an error or a warning. A refusal
/// is counted.
pub(super) fn is_allowed(ctx: &RequestContext, admission: &Admission<'_>) -> bool {
    let is_lenient = ctx
        .field_validation()
        .ok()
        .is_none_or(|it| it == FieldValidation::Ignore);
    let obstacles = [
        ("disabled", !ctx.shared.has_short_paths),
        ("custom_resource", ctx.endpoint.custom.is_some()),
        ("webhook_or_policy", admission.is_dynamic()),
        ("admission_plugin", !ctx.shared.admission.accepts_excerpts()),
        ("dry_run", ctx.query.is_dry_run()),
        ("field_validation", is_lenient),
        ("audit", crate::audit::records_bodies()),
    ];
    let first = obstacles.iter().find(|it| it.1);
    first.inspect(|it| count_fallback(ctx, it.0)).is_none()
}

fn count_fallback(ctx: &RequestContext, reason: &str) {
    let fallbacks = &ctx.shared.metrics.section_fallbacks;
    fallbacks.with_label_values(&[reason]).inc();
}

/// A write by section of one cached version. Dropping it withdraws its warnings.
pub(super) struct Attempt<'a> {
    pub(super) cache: &'a Cache,
    pub(super) ctx: &'a RequestContext,
    pub(super) admission: &'a Admission<'a>,
    key: String,
    object: Object,
    entry: Arc<Entry>,
    earlier_warnings: usize,
    has_written: AtomicBool,
}

/// The part of the cached object that a decision sees, and the rest.
pub(super) struct Excerpt<'a> {
    pub(super) found: Found,
    pub(super) omitted: Omitted<'a>,
    /// The protobuf of the whole object, if it is at hand.
    pub(super) message: Option<Bytes>,
}

impl<'a> Attempt<'a> {
    /// Returns `None` if the addressed object must be written as a whole.
    pub(super) async fn begin(
        cache: &'a Cache,
        ctx: &'a RequestContext,
        admission: &'a Admission<'a>,
    ) -> Option<Self> {
        if !is_allowed(ctx, admission) {
            return None;
        }
        let relative_key = ctx.rest();
        let bucket = cache.bucket(&ctx.endpoint.folder);
        // The verb meets the store's error again.
        let Ok(Some(object)) = cache
            .recent()
            .get(&ctx.endpoint.folder, &relative_key)
            .await
        else {
            count_fallback(ctx, "cache");
            return None;
        };
        Some(Self {
            cache,
            ctx,
            admission,
            key: store::key(cache, ctx, &relative_key),
            entry: bucket.unpack(&object),
            object,
            earlier_warnings: ctx.warnings.lock().len(),
            has_written: AtomicBool::new(false),
        })
    }

    /// Returns the result of a step. A failure is only logged: the verb meets it again on the whole object, and reports it.
    pub(super) fn or_give_up<T, E: Display>(&self, step: std::result::Result<T, E>) -> Option<T> {
        if let Err(error) = &step {
            tracing::debug!(key = %self.key, %error, "failed to write by section");
        }
        step.ok()
    }

    /// The cached JSON, as in [`Entry::bare`]. It is empty if the object cannot be decoded.
    pub(super) fn cached_json(&self) -> &[u8] {
        self.entry.bare.as_deref().unwrap_or_default()
    }

    /// Whether the cached JSON contains a text.
    pub(super) fn mentions(&self, text: &str) -> bool {
        memchr::memmem::find(self.cached_json(), text.as_bytes()).is_some()
    }

    pub(super) fn excerpt(&self, outline: Outline) -> Option<Excerpt<'_>> {
        let mut split = excerpt::split(self.entry.bare.as_ref().ok()?, outline)?;
        self.ctx.endpoint.present(&mut split.shown);
        let mut message = Vec::new();
        let message = match self
            .object
            .write_protobuf(&mut Decompressor::default(), &mut message)
        {
            Some(()) => Some(message.into()),
            None => self.cache.messages.get(&self.key, &self.entry),
        };
        Some(Excerpt {
            found: Found {
                object: split.shown,
                revision: self.entry.revision,
            },
            omitted: split.omitted,
            message,
        })
    }

    pub(super) fn whole(&self) -> Option<Found> {
        store::of_entry(self.ctx, &self.entry).ok()
    }

    /// Encodes what a decision has made of an excerpt.
    pub(super) fn encode(&self, mut excerpt: Excerpt<'_>, new: Value) -> Option<Encoded> {
        if self.has_warnings() {
            return None;
        }
        managers::realign(&mut excerpt.omitted, &excerpt.found.object, &new)?;
        let former = excerpt.message.as_deref();
        self.or_give_up(Encoded::new(self.ctx, new, &excerpt.omitted, former))
    }

    /// All steps up to the commit, for a decision that does not wait.
    pub(super) fn edit(
        &self,
        outline: Outline,
        mut decide: impl FnMut(&Value) -> Option<Value>,
    ) -> Option<Encoded> {
        let excerpt = self.excerpt(outline)?;
        let new = decide(&excerpt.found.object)?;
        let encoded = self.encode(excerpt, new)?;
        if let Some(whole) = self.reference() {
            self.compare(&encoded, decide(&whole.object));
        }
        Some(encoded)
    }

    /// In a debug build, returns the whole object for a second decision, which [`Self::compare`] takes. Both have the
    /// same version and the request's time, and admission reads no other object for them.
    ///
    /// There is none if another program has stored `managedFields` that field management would rewrite.
    pub(super) fn reference(&self) -> Option<Found> {
        if !cfg!(debug_assertions) {
            return None;
        }
        self.whole().filter(|Found { object, .. }| {
            let tracked = managed_fields::written(self.ctx, Some(object), object.clone());
            tracked.is_ok_and(|tracked| tracked == *object)
        })
    }

    /// Panics unless the decision on the whole object is the same write.
    pub(super) fn compare(&self, encoded: &Encoded, whole: Option<Value>) {
        assert!(!self.has_warnings(), "a write by section lacks a warning");
        encoded.assert_same(
            self.ctx,
            whole.expect("what is written by section is also written as a whole"),
        );
    }

    /// Replaces the cached version. `None` means that the verb must start again.
    pub(super) async fn commit(&self, encoded: Encoded) -> Result<Option<Version>> {
        let writing = encoded.write(self.cache, self.ctx, &self.key, Some(&self.entry));
        let version = writing.await?;
        self.has_written.store(version.is_some(), Relaxed);
        Ok(version)
    }

    /// Keeps the protobuf of a version for the next write.
    pub(super) fn remember(&self, version: &Version) {
        if let Some(message) = version.message() {
            self.cache
                .messages
                .insert(&self.key, &version.entry, message);
        }
    }

    /// Deletes a version that this attempt has written, and returns whether that was still the current one.
    pub(super) async fn delete(&self, version: &mut Version) -> Result<bool> {
        let store = self.cache.store();
        let Ok(revision) = store
            .delete(self.key.as_bytes(), version.entry.revision)
            .await?
        else {
            return Ok(false);
        };
        version.entry.set_revision(revision);
        Ok(true)
    }

    fn has_warnings(&self) -> bool {
        self.ctx.warnings.lock().len() > self.earlier_warnings
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        self.ctx.warnings.lock().truncate(self.earlier_warnings);
        if !*self.has_written.get_mut() {
            count_fallback(self.ctx, "attempt");
        }
    }
}
