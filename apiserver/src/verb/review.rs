//! Handlers for create-only resources that are never stored: SubjectAccessReview, TokenReview, SelfSubjectReview,
//! TokenRequest and the related kinds.

use std::time::SystemTime;

use api::schema::builtin;
use api::status::field::{Error, Path};
use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::admit::Admission;
use super::decode::{self, Expected};
use crate::admission::Operation;
use crate::authz::review::{self, ReviewError};
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;
use crate::tokens::RequestError;

/// Returns whether a resource is a review, which is evaluated and never stored.
#[must_use]
pub fn is_review(group: &str, plural: &str) -> bool {
    match group {
        "authorization.k8s.io" => true,
        "authentication.k8s.io" => matches!(plural, "tokenreviews" | "selfsubjectreviews"),
        _ => false,
    }
}

/// Evaluates a review and returns it with its status.
///
/// # Errors
/// The body is not a valid review.
pub fn answer(ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let expected = Expected {
        kind: ctx.endpoint.gvk(),
        schema: ctx.schema()?,
    };
    let asked = decode::object(ctx, body, &expected)?;
    let gate = &ctx.shared.gate;
    let now = SystemTime::now();
    let outcome = match &*ctx.endpoint.plural {
        "subjectaccessreviews" => review::subject_access(&gate.authorizer, &asked),
        "localsubjectaccessreviews" => {
            review::local_subject_access(&gate.authorizer, &ctx.info.namespace, &asked)
        }
        "selfsubjectaccessreviews" => {
            review::self_subject_access(&gate.authorizer, &ctx.user, &asked)
        }
        "selfsubjectrulesreviews" => {
            review::self_subject_rules(&gate.authorizer, &ctx.user, &asked)
        }
        "selfsubjectreviews" => Ok(review::self_subject(&ctx.user, now)),
        "tokenreviews" => review::token(&gate.authenticators, &asked, now),
        _ => return Err(Status::method_not_allowed()),
    };
    let mut answered = outcome.map_err(|error| refuse(ctx, error))?;
    normalize(&expected, &mut answered)?;
    response::object(ctx, 201, &answered)
}

fn normalize(expected: &Expected<'_>, object: &mut Value) -> Result<()> {
    let (schema, id) = expected.schema;
    api::wire::normalize(schema, id, object).map_err(Status::internal)?;
    decode::name(object, &expected.kind);
    Ok(())
}

fn refuse(ctx: &RequestContext, error: ReviewError) -> Status {
    match error {
        ReviewError::Invalid(wrong) => {
            let errors: Vec<Error> = wrong
                .into_iter()
                .map(|wrong| Error::invalid(&Path::new(wrong.field), wrong.value, wrong.why))
                .collect();
            Status::invalid(&ctx.endpoint.group, &ctx.endpoint.kind, "", &errors)
        }
        ReviewError::BadRequest(why) => Status::bad_request(why),
        ReviewError::Internal(why) => Status::internal(why),
    }
}

/// A token for the service account that the path names.
///
/// # Errors
/// The request is rejected, or there is no signing key.
pub async fn token(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let part = ctx.part.as_ref().ok_or_else(Status::no_such_resource)?;
    let kind = api::schema::Gvk::new(&part.group, &part.version, &part.kind);
    let id = part.type_id.ok_or_else(Status::no_such_resource)?;
    let expected = Expected {
        kind,
        schema: (builtin(), id),
    };
    let mut asked = decode::object(ctx, body, &expected)?;
    Admission::new(cache, ctx, Operation::Create)
        .admit_part(&mut asked)
        .await?;
    let issuer = ctx
        .shared
        .gate
        .issuer
        .as_ref()
        .ok_or_else(Status::no_such_resource)?;
    let id = uuid::Uuid::new_v4().to_string();
    let issue = || {
        issuer.issue(
            &ctx.info.namespace,
            &ctx.info.name,
            &asked,
            &id,
            SystemTime::now(),
        )
    };
    let issued = match issue() {
        Err(RequestError::NotFound { .. }) => {
            // What the cache has may be old.
            cache.catch_up().await?;
            issue()
        }
        issued => issued,
    };
    let issued = issued.map_err(refuse_token)?;
    issued
        .warnings
        .into_iter()
        .for_each(|warning| ctx.warn(warning));
    let mut answered = issued.object;
    normalize(&expected, &mut answered)?;
    response::object(ctx, 201, &answered)
}

fn refuse_token(error: RequestError) -> Status {
    const GROUP: &str = "authentication.k8s.io";
    match error {
        RequestError::Invalid { field, value, why } => {
            let error = Error::invalid(&Path::new(field), value, why);
            Status::invalid(GROUP, "TokenRequest", "", &[error])
        }
        RequestError::BadRequest(why) => Status::bad_request(why),
        RequestError::NotFound { resource, name } => Status::not_found("", resource, &name),
        RequestError::Conflict { kind, name, why } => {
            let (kind, group) = kind.split_once('.').unwrap_or((&kind, ""));
            Status::conflict(group, kind, &name, why)
        }
        RequestError::Token(error) => Status::internal(error),
    }
}
