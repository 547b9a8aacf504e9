//! Optimistic writes of one object (Kubernetes' `GuaranteedUpdate`): read, compute, compare-and-swap, and retry on
//! conflict.
//!
//! Writers that have conflicted take turns. Each conflict means that another writer made progress, so only the
//! request's timeout limits the attempts.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde_json::Value;

use super::admit::{Admission, refresh};
use super::patch::{self, PatchType};
use super::{allocation, convert, outdated};
use crate::admission::Operation;
use crate::cache::{Cache, Entry, Object, Wait, set_revision};
use crate::fault::{Result, Status};
use crate::object;
use crate::registry::BuiltIn;
use crate::request_context::RequestContext;
use crate::storage::{Current, Outcome, StoreError, Stored, Turn, encoding};

/// How long a writer waits behind one that calls a webhook. That webhook may hang, or be waiting for this very write.
const WEBHOOK_TURN_TIMEOUT: Duration = Duration::from_secs(2);

/// A stored object with its revision.
#[derive(Clone, Debug)]
pub(crate) struct Found {
    /// With `apiVersion`, `kind` and its resource version.
    pub object: Value,
    /// The revision of its last write.
    pub revision: i64,
}

/// The change to make to an object.
#[derive(Debug)]
pub(crate) enum Change {
    /// Write this new state.
    Write(Value),
    /// Delete the object.
    Delete,
    /// Leave the object unchanged, and return this.
    Keep(Value),
}

impl Change {
    /// Writes `new`, unless it equals the stored object: a write that changes nothing makes no revision.
    pub(super) fn between(stored: &Value, new: Value) -> Self {
        if new == *stored {
            Self::Keep(new)
        } else {
            Self::Write(new)
        }
    }
}

/// The result of a write.
#[derive(Debug)]
pub(crate) struct Written {
    /// The object with the resource version of the write; after a deletion, its last state.
    pub object: Value,
    /// Whether the object was deleted.
    pub is_deleted: bool,
}

/// Returns the key of the addressed object.
pub(super) fn key(cache: &Cache, ctx: &RequestContext, relative_key: &str) -> String {
    format!("{}{}/{relative_key}", cache.prefix(), ctx.endpoint.folder)
}

/// Stores a new object.
///
/// # Errors
/// The object already exists, or the store cannot be written.
pub(crate) async fn create(
    cache: &Cache,
    ctx: &RequestContext,
    relative_key: &str,
    mut object: Value,
) -> Result<Value> {
    let key = key(cache, ctx, relative_key);
    let sent = object["metadata"].get("resourceVersion").cloned();
    match put(cache, ctx, &key, None, &mut object).await? {
        // A dry run assigns no revision.
        Ok(0) => object::set(&mut object, "resourceVersion", sent),
        Ok(revision) => set_revision(&mut object, revision),
        Err(Current { stored }) => return Err(exists(ctx, &object, stored.as_ref())),
    }
    Ok(object)
}

/// Charges the quotas for a new object, unless its name is taken. Others who create it wait for the returned turn.
pub(super) async fn charge_new(
    cache: &Cache,
    ctx: &RequestContext,
    admission: &Admission<'_>,
    relative_key: &str,
    object: &Value,
) -> Result<Turn> {
    let key = key(cache, ctx, relative_key);
    let turn = cache.writers.turn(&key).await;
    let (stored, _) = cache.store().get(key.as_bytes()).await?;
    if stored.is_some() {
        // A create reports a full quota first. An apply or an update goes on with the existing object.
        if ctx.info.verb == "create" {
            admission.cached_charges(object, None)?;
        }
        return Err(exists(ctx, object, stored.as_ref()));
    }
    admission.pay(object, None).await?;
    Ok(turn)
}

fn exists(ctx: &RequestContext, new: &Value, stored: Option<&Stored>) -> Status {
    let (endpoint, name) = (&ctx.endpoint, object::name(new));
    let mut status = match object::metadata_str(new, "generateName") {
        "" => Status::already_exists(&endpoint.group, &endpoint.plural, name),
        _ => Status::generate_name_conflict(&endpoint.group, &endpoint.plural, name, 1),
    };
    let stored = stored.and_then(|it| encoding::decode_stored(&endpoint.folder, it).ok());
    if stored.is_some_and(|it| object::is_deleting(&it)) {
        status.message.insert_str(0, "object is being deleted: ");
    }
    status
}

/// Writes an object in place of a revision, or as a new one. If it is too large for the store, it is written without
/// its `managedFields`, unless it is applied.
async fn put(
    cache: &Cache,
    ctx: &RequestContext,
    key: &str,
    replaces: Option<i64>,
    object: &mut Value,
) -> Result<Outcome> {
    loop {
        let value = encode(cache, ctx, key, object).await?;
        let outcome = send(cache, ctx, key, replaces, &value).await;
        let is_retried = matches!(outcome, Err(StoreError::TooLarge))
            && patch::patch_type(ctx) != Ok(PatchType::Apply)
            && object::metadata(object).remove("managedFields").is_some();
        if !is_retried {
            return Ok(outcome?);
        }
    }
}

/// Sends an encoded object to the store, and tells the cache what has become of it.
pub(super) async fn send(
    cache: &Cache,
    ctx: &RequestContext,
    key: &str,
    replaces: Option<i64>,
    value: &Bytes,
) -> std::result::Result<Outcome, StoreError> {
    let store = ctx.store(cache);
    if let Some(sender) = background_sender(ctx) {
        store.batcher.wait(sender).await;
    }
    let outcome = async {
        let lease = match ctx.query.is_dry_run() {
            true => 0,
            false => cache.lease(&ctx.endpoint.folder).await?,
        };
        let (key, value) = (key.as_bytes(), value.clone());
        match replaces {
            Some(revision) => store.update(key, revision, value, lease).await,
            None => store.create(key, value, lease).await,
        }
    }
    .await;
    match outcome {
        Ok(Ok(revision)) if !ctx.query.is_dry_run() => cache.confirm_write(key, value, revision),
        _ => cache.forget_write(key, value),
    }
    outcome
}

/// Identifies the sender of a write that may wait to share a commit. Leader election never waits.
fn background_sender(ctx: &RequestContext) -> Option<&str> {
    match (ctx.endpoint.built_in?, &*ctx.info.namespace) {
        (BuiltIn::Event, _) => Some(&ctx.user.name),
        (BuiltIn::Lease, "kube-node-lease") => Some(&ctx.info.name),
        _ => None,
    }
}

/// Encodes an object in its storage version. A converted custom resource becomes what a read will return.
async fn encode(
    cache: &Cache,
    ctx: &RequestContext,
    key: &str,
    object: &mut Value,
) -> Result<Bytes> {
    if let Some(custom) = &ctx.endpoint.custom {
        let mut stored = object.clone();
        match custom.converter() {
            // It is still in the version that it was stored in; see `present`.
            Some(_) if skips_conversion(ctx) => {}
            Some(converter) if converter.is_needed(&custom.shapes.stored) => {
                let caller = convert::caller(cache, ctx);
                Box::pin(converter.convert(caller, &mut stored, &custom.shapes.stored)).await?;
                let mut read = stored.clone();
                ctx.endpoint.shape(&mut read);
                *object = present(cache, ctx, read).await?;
            }
            _ => {
                custom.store(&mut stored);
                if !custom.is_stored_form() {
                    object.clone_from(&stored);
                    ctx.endpoint.shape(object);
                    ctx.endpoint.present(object);
                }
            }
        }
        return encoding::encode(&mut stored, false)
            .map_err(|error| Status::internal(error.to_string()));
    }
    let mut converted;
    let (stored, is_protobuf) = match ctx.endpoint.kept_as {
        Some(kept) => {
            converted = object.clone();
            api::versions::convert(&mut converted, kept).map_err(Status::internal)?;
            (&mut converted, true)
        }
        None => (
            object,
            ctx.endpoint.has_protobuf() && encoding::is_protobuf(&ctx.endpoint.group),
        ),
    };
    let value = encoding::encode(stored, is_protobuf)
        .map_err(|error| Status::internal(error.to_string()))?;
    cache.expect_write(key, &value, stored);
    Ok(value)
}

/// Updates an object as `decide` says. It may be called several times: first with the cached object, then with the
/// stored one.
///
/// # Errors
/// `decide` fails, or the store cannot be written.
pub(crate) async fn update(
    cache: &Cache,
    ctx: &RequestContext,
    relative_key: &str,
    mut decide: impl FnMut(Option<&Found>) -> Result<Change>,
) -> Result<Written> {
    let mut attempts = Attempts::begin(cache, ctx, relative_key, None).await?;
    loop {
        let change = decide(attempts.found());
        if let Some(written) = attempts.commit(change).await? {
            return Ok(written);
        }
    }
}

/// An optimistic write, for callers whose decision is asynchronous. They decide on [`Attempts::found`] and
/// [commit](Attempts::commit) that, until it is written.
///
/// The first attempt is on the cached object, which may be stale, so its failure counts only once it is confirmed on
/// the stored one.
pub(crate) struct Attempts<'a> {
    cache: &'a Cache,
    ctx: &'a RequestContext,
    key: String,
    admission: Option<&'a Admission<'a>>,
    found: Option<Found>,
    /// Whether `found` is as recent as the request.
    is_fresh: bool,
    /// Whether `found` is a custom resource stored in a version that is no longer the storage version.
    needs_migration: bool,
    /// Never held while an admission webhook is called.
    turn: Option<Turn>,
    /// In the separate queue of the writers that call webhooks.
    webhook_turn: Option<Turn>,
    /// How many warnings the request had before the first attempt.
    earlier_warnings: usize,
}

impl<'a> Attempts<'a> {
    /// Reads the cached object. If `admission` is for an update, that is charged to the namespace's ResourceQuotas.
    pub(crate) async fn begin(
        cache: &'a Cache,
        ctx: &'a RequestContext,
        relative_key: &str,
        admission: Option<&'a Admission<'a>>,
    ) -> Result<Self> {
        let mut attempts = Self {
            cache,
            ctx,
            key: key(cache, ctx, relative_key),
            admission,
            found: None,
            // The cache has caught up for policies and webhooks.
            is_fresh: admission.is_some_and(Admission::is_dynamic),
            needs_migration: false,
            turn: None,
            webhook_turn: None,
            earlier_warnings: ctx.warnings.lock().len(),
        };
        let bucket = cache.bucket(&ctx.endpoint.folder);
        let cached = bucket.object(relative_key);
        // The cache's schema or the request's may be outdated, and only the stored form shows what that would erase.
        let may_be_pruned =
            matches!(cached, Some(Object::Shaped(_))) || outdated::is_redefined(ctx);
        if cache.is_lagging() || may_be_pruned || !cache.holds(&ctx.endpoint.folder) {
            Box::pin(attempts.read()).await?;
        } else if let Some(cached) = cached {
            let entry = bucket.unpack(&cached);
            let mut object = entry.tree().map_err(Status::internal)?;
            if ctx.endpoint.custom.is_some() {
                object["apiVersion"] = (*entry.version).into();
            }
            attempts.set(object, entry.revision).await?;
        }
        Ok(attempts)
    }

    /// Returns the object of this attempt, in the requested version.
    pub(crate) fn found(&self) -> Option<&Found> {
        self.found.as_ref()
    }

    /// Moves the object of this attempt out, to be changed without a copy. Only for a write that is not admitted, of a
    /// kind without allocations: both compare with the old object.
    pub(crate) fn take_object(&mut self) -> Option<Value> {
        self.found.as_mut().map(|found| found.object.take())
    }

    /// Whether a failure of [`Attempts::commit`] is that the object does not exist.
    pub(crate) fn is_absent(&self, failure: &Status) -> bool {
        self.found.is_none() && failure.code == 404
    }

    /// Executes the decision of this attempt. `None` means that the caller must retry.
    ///
    /// # Errors
    /// The decision is a failure, a quota is exceeded, or the store cannot be written.
    pub(crate) async fn commit(&mut self, decision: Result<Change>) -> Result<Option<Written>> {
        let written = self.execute(decision).await?;
        // The warnings of this attempt are about an outdated object. The objects of a collection share one list.
        if written.is_none() && self.ctx.info.verb != "deletecollection" {
            self.ctx.warnings.lock().truncate(self.earlier_warnings);
        }
        Ok(written)
    }

    async fn execute(&mut self, decision: Result<Change>) -> Result<Option<Written>> {
        let (cache, ctx) = (self.cache, self.ctx);
        let update = self
            .admission
            .filter(|it| it.operation() == Operation::Update);
        let change = match decision {
            // An update that changes nothing is how objects are migrated.
            Ok(Change::Keep(object)) if self.needs_migration && update.is_some() => {
                Change::Write(object)
            }
            Ok(change) => change,
            Err(error) => return self.retry(error).await,
        };
        if let (Change::Write(new), Some(old), Some(update)) = (&change, &self.found, update) {
            let is_current = match update.needs_charge(new, Some(&old.object)) {
                Ok(true) => Box::pin(self.charge(update, new)).await?,
                Ok(false) => true,
                Err(error) => return self.retry(error).await,
            };
            if !is_current {
                return Ok(None);
            }
        }
        let store = ctx.store(cache);
        let before = self.revision();
        let (outcome, mut object, is_deleted) = match change {
            Change::Keep(mut object) => {
                if !self.is_fresh {
                    self.read().await?;
                }
                if update.is_some()
                    && let Some(revision) =
                        store.rewrite_if_stale(self.key.as_bytes(), before).await?
                {
                    set_revision(&mut object, revision);
                }
                return Ok((self.revision() == before).then_some(Written {
                    object,
                    is_deleted: false,
                }));
            }
            Change::Write(mut object) => {
                let outcome = put(cache, ctx, &self.key, Some(before), &mut object).await?;
                if let (Ok(_), Some(old)) = (&outcome, &self.found) {
                    allocation::release(cache, ctx, &old.object, &object).await;
                }
                (outcome, object, false)
            }
            Change::Delete => {
                let outcome = store.delete(self.key.as_bytes(), before).await?;
                let last = self.found.take().map(|found| found.object);
                if let (Ok(_), Some(last)) = (&outcome, &last) {
                    allocation::release(cache, ctx, last, &Value::Null).await;
                }
                (outcome, last.unwrap_or_default(), true)
            }
        };
        match outcome {
            Ok(revision) => {
                set_revision(&mut object, revision);
                Ok(Some(Written { object, is_deleted }))
            }
            Err(Current { stored }) => Box::pin(self.after_conflict(stored)).await.map(|()| None),
        }
    }

    /// Charges the quotas for an update. Returns `false` instead if the object has changed, so that of several equal
    /// updates only the first pays.
    async fn charge(&mut self, admission: &Admission<'_>, new: &Value) -> Result<bool> {
        if self.turn.is_none() {
            self.turn = Some(self.cache.writers.turn(&self.key).await);
        }
        let (stored, _) = self.cache.store().get(self.key.as_bytes()).await?;
        if stored.as_ref().map_or(0, |it| it.revision) != self.revision() {
            self.after_conflict(stored).await?;
            return Ok(false);
        }
        admission
            .pay(new, self.found().map(|it| &it.object))
            .await?;
        Ok(true)
    }

    /// Prepares the next attempt, behind the writers that have conflicted earlier.
    async fn after_conflict(&mut self, stored: Option<Stored>) -> Result<()> {
        let is_converted = convert::converter(self.ctx).is_some() && !skips_conversion(self.ctx);
        if is_converted || self.admission.is_some_and(Admission::is_dynamic) {
            self.turn = None;
            if self.webhook_turn.is_none() {
                let queue = format!("webhooks of {}", self.key);
                let turn = self.cache.writers.turn(&queue);
                self.webhook_turn = tokio::time::timeout(WEBHOOK_TURN_TIMEOUT, turn).await.ok();
            }
            return self.read().await;
        }
        if self.turn.is_none() {
            self.turn = self.cache.writers.free_turn(&self.key);
        }
        if self.turn.is_some() {
            return self.set_stored(stored).await;
        }
        self.turn = Some(self.cache.writers.turn(&self.key).await);
        self.read().await
    }

    fn revision(&self) -> i64 {
        self.found.as_ref().map_or(0, |found| found.revision)
    }

    /// Prepares another attempt if the failure may be due to a stale cache, and otherwise returns it.
    async fn retry(&mut self, error: Status) -> Result<Option<Written>> {
        if self.is_fresh {
            return Err(error);
        }
        if error.code == 403 {
            // Other objects that admission read may be stale, too.
            Box::pin(refresh(self.cache, self.ctx, &Value::Null, Wait::Long)).await?;
        }
        self.read().await.map(|()| None)
    }

    async fn read(&mut self) -> Result<()> {
        let (stored, _) = self.cache.store().get(self.key.as_bytes()).await?;
        self.set_stored(stored).await
    }

    async fn set_stored(&mut self, stored: Option<Stored>) -> Result<()> {
        (self.found, self.is_fresh) = (None, true);
        let Some(stored) = stored else {
            return Ok(());
        };
        let endpoint = &self.ctx.endpoint;
        let object = encoding::decode_stored(&endpoint.folder, &stored);
        let mut object = object.map_err(Status::internal)?;
        let verbatim = endpoint.custom.as_ref().map(|_| object.clone());
        endpoint.shape(&mut object);
        if verbatim.is_some_and(|verbatim| verbatim != object) {
            Box::pin(outdated::check_schema(self.cache, self.ctx)).await?;
        }
        set_revision(&mut object, stored.revision);
        self.set(object, stored.revision).await
    }

    async fn set(&mut self, object: Value, revision: i64) -> Result<()> {
        let custom = self.ctx.endpoint.custom.as_ref();
        self.needs_migration = custom.is_some_and(|it| object["apiVersion"] != it.shapes.stored);
        self.found = Some(Found {
            object: present(self.cache, self.ctx, object).await?,
            revision,
        });
        Ok(())
    }
}

/// Decodes a cached object and presents it in the requested API version, which must not take a conversion webhook.
///
/// # Errors
/// It cannot be decoded.
pub(crate) fn of_entry(ctx: &RequestContext, entry: &Arc<Entry>) -> Result<Found> {
    let mut object = entry.tree().map_err(Status::internal)?;
    ctx.endpoint.present(&mut object);
    Ok(Found {
        object,
        revision: entry.revision,
    })
}

/// Converts a stored object to the requested version.
async fn present(cache: &Cache, ctx: &RequestContext, mut object: Value) -> Result<Value> {
    if convert::converter(ctx).is_some() {
        object["kind"] = (*ctx.endpoint.kind).into();
        if skips_conversion(ctx) {
            return Ok(object);
        }
        convert::object(cache, ctx, &mut object).await?;
    }
    ctx.endpoint.present(&mut object);
    Ok(object)
}

/// Whether a write leaves a custom resource in the version that it is stored in. Deletions, and the server's own
/// writes, change only metadata, and so work while the conversion webhook is down.
fn skips_conversion(ctx: &RequestContext) -> bool {
    ctx.is_loopback() || matches!(ctx.info.verb, "delete" | "deletecollection")
}
