//! Handlers of `/v2/auth/…`: v2 users and roles, and enabling or disabling v2 auth.

mod access;
mod roles;
mod store;
mod tables;
mod users;

#[cfg(test)]
pub(super) use access::credentials;
pub(super) use access::{Access, may, may_access_members, may_enter, verified_user};

use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{ApiError, V2Api, allowed, body, object};
use crate::http::response::page_not_found;
use crate::v2::path;
use store::Store;

/// A request about users and roles, with its body.
struct AuthRequest<'a> {
    api: &'a V2Api,
    parts: Parts,
    body: Vec<u8>,
}

/// Handles a request under `/v2/auth/`.
pub(super) async fn handle(api: &V2Api, rest: &str, request: Request) -> Response {
    let subpath = path::clean(rest);
    let mut pieces = subpath.split('/').skip(1);
    let (kind, name, more) = (pieces.next(), pieces.next(), pieces.next());
    let is_directory = rest.ends_with('/');
    let methods = match (kind, name) {
        (Some("enable"), None) if !is_directory => "GET,PUT,DELETE",
        (Some("users" | "roles"), None) => "GET",
        (Some("users" | "roles"), Some(_)) if more.is_some() => {
            return rejected_path().into_response();
        }
        (Some("users" | "roles"), Some(_)) => "GET,PUT,DELETE",
        _ => return page_not_found(),
    };
    if let Err(response) = allowed(&request, methods) {
        return *response;
    }
    let (parts, content) = request.into_parts();
    let wanted = match kind {
        Some("enable") => Access::RootToWrite,
        _ => Access::Root,
    };
    if !may(api, &parts, wanted).await {
        return ApiError::no_access().into_response();
    }
    let handle = match body(content).await {
        Ok(body) => {
            let auth_request = AuthRequest { api, parts, body };
            execute(&auth_request, kind, name).await
        }
        Err(why) => Err(ApiError::new(StatusCode::BAD_REQUEST, why.to_string())),
    };
    api.add_cluster_id(handle.unwrap_or_else(|api_error| api_error.into_response()))
}

async fn execute(
    auth_request: &AuthRequest<'_>,
    kind: Option<&str>,
    name: Option<&str>,
) -> Result<Response, ApiError> {
    match (kind, name) {
        (Some("users"), None) => users::list(auth_request).await,
        (Some("users"), Some(name)) => users::one(auth_request, name).await,
        (Some("roles"), None) => roles::list(auth_request).await,
        (Some("roles"), Some(name)) => roles::one(auth_request, name).await,
        _ => enable(auth_request).await,
    }
}

async fn enable(auth_request: &AuthRequest<'_>) -> Result<Response, ApiError> {
    #[derive(Serialize)]
    struct Enabled {
        enabled: bool,
    }
    let store = auth_request.store();
    match auth_request.parts.method.as_str() {
        "PUT" => store.enable().await.map(|()| done()),
        "DELETE" => store.disable().await.map(|()| done()),
        _ => {
            let enabled = store.is_enabled().await;
            Ok(object(StatusCode::OK, &Enabled { enabled }))
        }
    }
}

impl AuthRequest<'_> {
    fn store(&self) -> Store<'_> {
        Store(self.api)
    }

    /// The object in the body.
    fn read<T: DeserializeOwned>(&self) -> Result<T, ApiError> {
        // Go's decoder ignores trailing data.
        let mut values = serde_json::Deserializer::from_slice(&self.body).into_iter();
        let text = "Invalid JSON in request body.";
        let bad = || ApiError::new(StatusCode::BAD_REQUEST, text);
        values.next().and_then(Result::ok).ok_or_else(bad)
    }
}

/// An empty success response.
fn done() -> Response {
    super::typed(StatusCode::OK, super::JSON, String::new())
}

fn rejected_path() -> ApiError {
    ApiError::new(StatusCode::BAD_REQUEST, "Invalid path")
}

/// An error of the v2 auth API.
fn rejected(status: StatusCode, text: impl std::fmt::Display) -> ApiError {
    ApiError::new(status, format!("auth: {text}"))
}

/// Decodes arbitrary bytes as a user and as a role, and processes them as a request would.
#[cfg(test)]
pub(super) fn read_any(bytes: &[u8]) {
    if let Ok(user) = serde_json::from_slice::<tables::User>(bytes)
        && let Ok(merged) = tables::User::default().merged(&user, None)
    {
        // Roles are a set.
        let roles = merged.roles.unwrap_or_default();
        assert!(roles.is_sorted_by(|a, b| a < b), "{roles:?}");
    }
    if let Ok(role) = serde_json::from_slice::<tables::Role>(bytes) {
        role.permits("/a", true, role.changes());
        drop(tables::Role::default().merged(&role));
    }
}
