//! The CREATE verb: name generation, admission, validation and the write of a new object.

use api::status::Reason;
use bytes::Bytes;
use http::Response;
use rand::Rng as _;
use serde_json::Value;

use super::admit::Admission;
use super::decode::{self, Expected};
use super::deletion::time;
use super::{managed_fields, store, strategy, unenforced};
use crate::admission::Operation;
use crate::authz::{Attributes, Decision};
use crate::cache::Cache;
use crate::chain;
use crate::fault::{Result, Status};
use crate::object;
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_verb_create::*;

/// How many names are tried for an object with `generateName`.
const NAME_TRIES: usize = 8;
/// Letters of made names: none that could spell a word (upstream's `utilrand`).
const LETTERS: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
/// How many are added, and how much of what is given is kept at most.
const ADDED: usize = 5;
const BASE_MAX: usize = 63 - ADDED;
/// The metadata fields that no new object has.
const CLEARED: [&str; 3] = [
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "selfLink",
];

/// Creates the object of a body.
///
/// # Errors
/// The body is invalid, or the object is rejected or already exists.
pub async fn create(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let expected = Expected {
        kind: ctx.endpoint.gvk(),
        schema: ctx.schema()?,
    };
    let object = decode::object(ctx, body, &expected)?;
    let made = insert(cache, ctx, object).await?;
    response::object(ctx, 201, &made)
}

/// Writes a new object.
///
/// # Errors
/// The object is rejected or already exists.
pub async fn insert(cache: &Cache, ctx: &RequestContext, mut object: Value) -> Result<Value> {
    if !object::text(&object, "resourceVersion").is_empty() {
        // Upstream's store says so, and nobody makes more of it.
        let why = "resourceVersion should not be set on objects to be created";
        return Err(Status::failure(Reason::Unknown, why));
    }
    match_namespace(ctx, &mut object)?;
    let object = managed_fields::written(ctx, None, object)?;
    create_with_managed_fields(cache, ctx, object).await
}

/// Admits, validates and stores an object whose `managedFields` are already set.
///
/// # Errors
/// An admission or validation failure, or `AlreadyExists`.
pub async fn create_with_managed_fields(
    cache: &Cache,
    ctx: &RequestContext,
    mut object: Value,
) -> Result<Value> {
    let endpoint = &ctx.endpoint;
    match_namespace(ctx, &mut object)?;
    let admission = Admission::begin(cache, ctx, Operation::Create).await?;
    if admission.is_dynamic() {
        // Webhooks must not take the client's values for the server's.
        for field in ["uid", "creationTimestamp"].iter().chain(&CLEARED) {
            object::set(&mut object, field, None);
        }
    }
    admission.mutate(&mut object, None).await?;
    match_namespace(ctx, &mut object)?;
    fill(ctx, &mut object);
    let is_generated =
        object::name(&object).is_empty() && !object::text(&object, "generateName").is_empty();
    for _ in 0..NAME_TRIES {
        let mut candidate = object.clone();
        if is_generated {
            let name = generate(object::text(&object, "generateName"));
            object::set(&mut candidate, "name", Some(name.into()));
        }
        strategy::prepare_create(ctx, &mut candidate)?;
        admission.check(&candidate, None).await?;
        unenforced::warn(ctx, &candidate);
        admission.charge(&candidate, None).await?;
        let rest = endpoint.rest(object::namespace(&candidate), object::name(&candidate));
        let lease = if ctx.is_dry()? {
            0
        } else {
            cache.lease(&endpoint.folder).await?
        };
        match store::create(cache, ctx, &rest, candidate, lease).await {
            Err(status) if is_generated && status.reason == Reason::AlreadyExists => {}
            outcome => return outcome,
        }
    }
    let base = object::text(&object, "generateName");
    Err(Status::generate_name_conflict(
        &endpoint.group,
        &endpoint.plural,
        base,
        1,
    ))
}

/// Checks that the object's namespace matches that of the path.
///
/// # Errors
/// The namespaces differ.
pub fn match_namespace(ctx: &RequestContext, object: &mut Value) -> Result<()> {
    let asked = if ctx.endpoint.namespaced {
        ctx.info.namespace.as_str()
    } else {
        ""
    };
    let found = object::namespace(object);
    if found == asked {
        return Ok(());
    }
    if !found.is_empty() {
        let why = if asked.is_empty() {
            "namespace may not be set on cluster-scoped resources".to_owned()
        } else {
            "the namespace of the provided object does not match the namespace sent on the request"
                .to_owned()
        };
        return Err(Status::bad_request(why));
    }
    object::set(object, "namespace", Some(asked.into()));
    Ok(())
}

/// Sets the metadata fields that only the server may set.
fn fill(ctx: &RequestContext, object: &mut Value) {
    for field in CLEARED {
        object::set(object, field, None);
    }
    object::set(object, "creationTimestamp", Some(time(ctx.now).into()));
    object::set(object, "uid", Some(uuid::Uuid::new_v4().to_string().into()));
}

/// Generates a name from a prefix and five random characters.
#[must_use]
pub fn generate(base: &str) -> String {
    let mut end = base.len().min(BASE_MAX);
    while !base.is_char_boundary(end) {
        end -= 1;
    }
    let mut name = base[..end].to_owned();
    let mut random = rand::rng();
    for _ in 0..ADDED {
        name.push(LETTERS[random.random_range(..LETTERS.len())].into());
    }
    name
}

/// Authorizes `create` for an update or an apply of an object that does not exist.
pub(super) fn may_create(ctx: &RequestContext) -> Result<()> {
    let info = &ctx.info;
    let what = Attributes {
        version: &info.version,
        namespace: &info.namespace,
        name: &info.name,
        ..Attributes::of_resource(&ctx.user, "create", &info.group, &info.resource)
    };
    match ctx.shared.gate.authorize(&what) {
        Decision::Allow(_) => Ok(()),
        Decision::Deny(why) | Decision::NoOpinion(why) => Err(chain::forbidden(&what, &why)),
    }
}
