//! The CREATE verb: name generation, admission, validation and the write of a new object.

use api::resources::Verb;
use api::status::Reason;
use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::admit::{Admission, refresh_for_access_check};
use super::decode::{self, Expected};
use super::sections::{Created, FieldsText};
use super::{allocation, managed_fields, owner_references, store, strategy, unenforced};
use crate::admission::Operation;
use crate::authz::{Attributes, Decision};
use crate::cache::Cache;
use crate::chain;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::serve::Body;
use crate::{kind, object};

/// How many names are tried for an object with `generateName`.
const NAME_TRIES: usize = 8;
const TEMPLATE_LABELS: &str = "/spec/template/metadata/labels";
/// The metadata fields that only the server sets.
const SYSTEM_FIELDS: [&str; 5] = [
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "selfLink",
    "uid",
];

/// Where a new object's labels come from.
#[derive(Clone, Copy, PartialEq)]
enum Labels {
    Own,
    /// A Job that is sent without labels has those of its pod template, including the ones that its strategy adds.
    OfTemplate,
}

/// What a create knows besides the tree of its object.
struct Source<'a> {
    /// Returns the object again. Retries are rare, so decoding again for them costs less than keeping a copy.
    original: &'a (dyn Fn() -> Result<Value> + Sync),
    labels: Labels,
    /// The part of `managedFields` that the tree lacks.
    fields: FieldsText,
}

/// Creates the object in a request body.
///
/// # Errors
/// The body is invalid, or the object is rejected or already exists.
pub async fn create(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let decode_body = || decode::object(ctx, body, &Expected::of(ctx)?);
    let mut object = decode_body()?;
    let is_job = (&*ctx.endpoint.group, &*ctx.endpoint.plural) == ("batch", "jobs");
    let labels = match is_job && has_template_labels(&object) && !decode::has_labels(ctx, body)? {
        true => Labels::OfTemplate,
        false => Labels::Own,
    };
    prepare_metadata(ctx, &mut object)?;
    let fields = FieldsText::track(ctx, &mut object)?;
    let original = &|| with_managed_fields(ctx, decode_body()?);
    let source = Source {
        original,
        labels,
        fields,
    };
    let created = admit_and_store(cache, ctx, object, source).await?;
    created.respond(cache, ctx)
}

/// Writes a new object.
///
/// # Errors
/// The object is rejected or already exists.
pub(crate) async fn insert(cache: &Cache, ctx: &RequestContext, object: Value) -> Result<Value> {
    create_with_managed_fields(cache, ctx, with_managed_fields(ctx, object)?).await
}

fn with_managed_fields(ctx: &RequestContext, mut object: Value) -> Result<Value> {
    prepare_metadata(ctx, &mut object)?;
    managed_fields::written(ctx, None, object)
}

fn prepare_metadata(ctx: &RequestContext, object: &mut Value) -> Result<()> {
    clear_system_fields(object);
    strategy::match_namespace(ctx, object)?;
    owner_references::deduplicate(ctx, object);
    Ok(())
}

/// Admits, validates and stores an object whose `managedFields` are already set.
///
/// # Errors
/// An admission or validation failure, or `AlreadyExists`.
pub(crate) async fn create_with_managed_fields(
    cache: &Cache,
    ctx: &RequestContext,
    mut object: Value,
) -> Result<Value> {
    strategy::match_namespace(ctx, &mut object)?;
    let original = &|| Ok(object.clone());
    let source = Source {
        original,
        labels: Labels::Own,
        fields: FieldsText::default(),
    };
    let created = admit_and_store(cache, ctx, object.clone(), source).await?;
    created.into_tree(ctx)
}

async fn admit_and_store(
    cache: &Cache,
    ctx: &RequestContext,
    mut object: Value,
    mut source: Source<'_>,
) -> Result<Created> {
    let endpoint = &ctx.endpoint;
    if endpoint.custom.is_some() && !endpoint.verbs.has(Verb::Create) {
        let why = "create not allowed while custom resource definition is terminating";
        return Err(Status::forbidden(
            &endpoint.group,
            &endpoint.plural,
            object::name(&object),
            why,
        ));
    }
    let admission = Admission::begin(cache, ctx, Operation::Create).await?;
    source.fields.show_if_read(ctx, &admission, &mut object)?;
    admission.mutate_new(&mut object, source.original).await?;
    let is_generated = object::name(&object).is_empty()
        && !object::metadata_str(&object, "generateName").is_empty();
    // A name conflict must not call the mutating webhooks again.
    let mutated = (is_generated && admission.is_dynamic()).then(|| object.clone());
    let mut tries = 1;
    loop {
        owner_references::deduplicate_admitted(ctx, &mut object);
        strategy::match_namespace(ctx, &mut object)?;
        set_system_fields(ctx, &mut object);
        if is_generated {
            let name = (kind::of(&ctx.endpoint).generate_name)(object::metadata_str(
                &object,
                "generateName",
            ));
            object::set(&mut object, "name", Some(name.into()));
        }
        match create_named(cache, ctx, &admission, object, &source).await {
            Err(status)
                if is_generated && status.reason == Reason::AlreadyExists && tries < NAME_TRIES =>
            {
                tries += 1
            }
            outcome => return outcome,
        }
        object = mutated.clone().map_or_else(source.original, Ok)?;
        if mutated.is_none() {
            admission.admit(&mut object, None)?;
        }
    }
}

fn set_system_fields(ctx: &RequestContext, object: &mut Value) {
    clear_system_fields(object);
    object::set(
        object,
        "creationTimestamp",
        Some(object::time(ctx.now).into()),
    );
    object::set(object, "uid", Some(object::generate_uid().into()));
}

async fn create_named(
    cache: &Cache,
    ctx: &RequestContext,
    admission: &Admission<'_>,
    mut object: Value,
    source: &Source<'_>,
) -> Result<Created> {
    refresh_for_access_check(cache, ctx, &object).await?;
    let reserved = allocation::reserve(cache, ctx, &mut object, &Value::Null).await?;
    let outcome = async {
        // Admission may have changed either set of labels.
        let follows_template = source.labels == Labels::OfTemplate && has_template_labels(&object);
        strategy::before_create(cache, ctx, &mut object)?;
        if follows_template {
            let labels = object.pointer(TEMPLATE_LABELS).cloned();
            object::set(&mut object, "labels", labels);
        }
        admission.check(&object, None).await?;
        unenforced::warn(cache, ctx, &object);
        let endpoint = &ctx.endpoint;
        let relative_key = endpoint.rest(object::namespace(&object), object::name(&object));
        let _turn = if admission.needs_charge(&object, None)? {
            let charging = store::charge_new(cache, ctx, admission, &relative_key, &object);
            Some(Box::pin(charging).await?)
        } else {
            None
        };
        if ctx.is_dry()? {
            // A stored object is defaulted again when it is read, after the strategy has changed it.
            if endpoint.custom.is_none() {
                let (schema, id) = Expected::of(ctx)?.schema;
                api::defaults::apply_to_request(id, &mut object);
                api::wire::normalize(schema, id, &mut object).map_err(Status::internal)?;
            }
        } else if strategy::resource_version(&object).is_ok_and(|version| version != 0) {
            let why = "resourceVersion should not be set on objects to be created";
            return Err(Status::failure(Reason::Unknown, why));
        }
        let fields = &source.fields;
        let creating = fields.create(cache, ctx, &relative_key, object, source.original);
        creating.await
    }
    .await;
    if outcome.is_err() {
        allocation::release(cache, ctx, &reserved, &Value::Null).await;
    }
    outcome
}

fn has_template_labels(object: &Value) -> bool {
    object.pointer(TEMPLATE_LABELS).unwrap_or(&Value::Null) == &object["metadata"]["labels"]
}

pub(super) fn clear_system_fields(object: &mut Value) {
    for field in SYSTEM_FIELDS {
        object::set(object, field, None);
    }
}

/// Authorizes `create` for an update or an apply of an object that does not exist.
pub(super) fn may_create(ctx: &RequestContext) -> Result<()> {
    let info = &ctx.info;
    let attributes = Attributes {
        version: &info.version,
        namespace: &info.namespace,
        name: &info.name,
        ..Attributes::of_resource(&ctx.user, "create", &info.group, &info.resource)
    };
    match ctx.shared.gate.authorize(&attributes) {
        Decision::Allow(_) => Ok(()),
        Decision::Deny(why) | Decision::NoOpinion(why) => Err(chain::forbidden(&attributes, &why)),
    }
}
