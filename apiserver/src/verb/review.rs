//! Handlers for create-only resources that are never stored: SubjectAccessReview, TokenReview, SelfSubjectReview,
//! TokenRequest and the related kinds.

use std::time::SystemTime;

use api::status::field::{Error, Path};
use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::admit::{Admission, refresh};
use super::create::clear_system_fields;
use super::decode::{self, Expected};
use super::managed_fields;
use super::strategy::match_namespace;
use crate::admission::Operation;
use crate::authz::review::access::{AccessReview, Subject};
use crate::authz::review::{self, FieldError, ReviewError};
use crate::cache::{Cache, Wait};
use crate::fault::{Result, Status};
use crate::object;
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;
use crate::tokens::RequestError;

/// The audit annotation that identifies an issued token.
const ISSUED_CREDENTIAL: &str = "authentication.kubernetes.io/issued-credential-id";

/// Returns whether a resource is a review, which is evaluated and never stored.
#[must_use]
pub(crate) fn is_review(group: &str, plural: &str) -> bool {
    match group {
        "authorization.k8s.io" => true,
        "authentication.k8s.io" => matches!(plural, "tokenreviews" | "selfsubjectreviews"),
        _ => false,
    }
}

/// Evaluates a review and returns it with its status.
pub(crate) async fn evaluate(ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let expected = Expected {
        kind: ctx.endpoint.gvk(),
        schema: ctx.schema()?,
    };
    let mut review = decode::object(ctx, body, &expected)?;
    clear_system_fields(&mut review);
    match ctx.endpoint.namespaced {
        true => match_namespace(ctx, &mut review)?,
        false => object::set(&mut review, "namespace", None),
    }
    let review = managed_fields::written(ctx, None, review)?;
    let gate = &ctx.shared.gate;
    let mut reviewed = match &*ctx.endpoint.plural {
        "subjectaccessreviews" => review_access(ctx, &review, Subject::Named).await?,
        "localsubjectaccessreviews" => {
            review_access(ctx, &review, Subject::NamedIn(&ctx.info.namespace)).await?
        }
        "selfsubjectaccessreviews" => {
            review_access(ctx, &review, Subject::Requester(&ctx.user)).await?
        }
        "selfsubjectrulesreviews" => {
            review::self_subject_rules(&gate.authorizer, &ctx.user, &review)
                .map_err(|error| to_status(ctx, error))?
        }
        "selfsubjectreviews" => review::self_subject(&ctx.user, SystemTime::now()),
        "tokenreviews" => review_token(ctx, &review)
            .await
            .map_err(|error| to_status(ctx, error))?,
        _ => return Err(Status::method_not_allowed()),
    };
    normalize(&expected, &mut reviewed)?;
    response::object(ctx, 201, &reviewed)
}

async fn review_access(
    ctx: &RequestContext,
    review: &Value,
    subject: Subject<'_>,
) -> Result<Value> {
    let errors = review::validate_selectors(review);
    let access = match AccessReview::new(review, subject) {
        Err(ReviewError::Invalid(causes)) => {
            return Err(invalid(ctx, &[field_errors(causes), errors].concat()));
        }
        _ if !errors.is_empty() => return Err(invalid(ctx, &errors)),
        access => access.map_err(|error| to_status(ctx, error))?,
    };
    let fields = access.fields();
    let verdict = ctx
        .shared
        .gate
        .decide(&access.attributes(&fields), access.labels())
        .await;
    Ok(access.with_verdict(verdict))
}

async fn review_token(
    ctx: &RequestContext,
    review: &Value,
) -> std::result::Result<Value, ReviewError> {
    let (gate, mut warnings) = (&ctx.shared.gate, Vec::new());
    let (token, audiences) = review::token_spec(review, &gate.authenticators.audiences)?;
    let outcome = gate.review_token(token, &audiences, &mut warnings).await;
    warnings.into_iter().for_each(|warning| ctx.warn(warning));
    review::token_status(review, &audiences, outcome)
}

/// Kubernetes leaves the kind out of this error.
fn invalid(ctx: &RequestContext, errors: &[Error]) -> Status {
    Status::invalid(&ctx.endpoint.group, "", "", errors)
}

fn normalize(expected: &Expected<'_>, object: &mut Value) -> Result<()> {
    let (schema, id) = expected.schema;
    api::wire::normalize(schema, id, object).map_err(Status::internal)?;
    decode::name(object, &expected.kind);
    Ok(())
}

fn field_errors(errors: Vec<FieldError>) -> Vec<Error> {
    let error = |it: FieldError| Error::invalid(&Path::new(it.field), it.value, it.why);
    errors.into_iter().map(error).collect()
}

fn to_status(ctx: &RequestContext, error: ReviewError) -> Status {
    match error {
        ReviewError::Invalid(errors) => invalid(ctx, &field_errors(errors)),
        ReviewError::BadRequest(why) => Status::bad_request(why),
        ReviewError::Internal(why) => Status::internal(why),
    }
}

/// Handles a TokenRequest for the service account in the URL.
///
/// # Errors
/// The request is rejected, or there is no signing key.
pub(crate) async fn token(
    cache: &Cache,
    ctx: &RequestContext,
    body: &Bytes,
) -> Result<Response<Body>> {
    let expected = Expected::of(ctx)?;
    let mut requested = decode::object(ctx, body, &expected)?;
    match_namespace(ctx, &mut requested)?;
    let mut requested = managed_fields::written(ctx, None, requested)?;
    Admission::new(cache, ctx, Operation::Create)
        .admit_subresource(&mut requested)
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
            &requested,
            &id,
            SystemTime::now(),
        )
    };
    // The account may have been replaced just now. A kubelet's request follows a pod that was admitted after that.
    if !ctx.user.groups.iter().any(|it| it == "system:nodes") {
        Box::pin(refresh(cache, ctx, &requested, Wait::Short)).await?;
    }
    let issued = match issue() {
        Err(RequestError::NotFound { .. } | RequestError::Conflict { .. }) => {
            // The cache may be stale.
            Box::pin(refresh(cache, ctx, &requested, Wait::Short)).await?;
            issue()
        }
        issued => issued,
    };
    let issued = issued.map_err(|error| token_status(&ctx.info.name, error))?;
    crate::annotations::add(ISSUED_CREDENTIAL, || issued.credential.clone());
    issued
        .warnings
        .into_iter()
        .for_each(|warning| ctx.warn(warning));
    let mut token_request = issued.object;
    normalize(&expected, &mut token_request)?;
    response::object(ctx, 201, &token_request)
}

fn token_status(account: &str, error: RequestError) -> Status {
    const GROUP: &str = "authentication.k8s.io";
    match error {
        RequestError::Invalid { field, value, why } => {
            let error = Error::invalid(&Path::new(field), value, why);
            let name = if field.starts_with("metadata.") {
                account
            } else {
                ""
            };
            Status::invalid(GROUP, "TokenRequest", name, &[error])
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
