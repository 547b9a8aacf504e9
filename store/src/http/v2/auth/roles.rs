//! Handlers of `/v2/auth/roles`: list, get, create and update v2 roles.

use axum::http::StatusCode;
use axum::response::Response;
use serde::Serialize;

use super::super::{ApiError, object};
use super::tables::Role;
use super::{AuthRequest, done};

#[derive(Serialize)]
struct All {
    roles: Vec<Role>,
}

pub(super) async fn list(auth_request: &AuthRequest<'_>) -> Result<Response, ApiError> {
    let store = auth_request.store();
    let mut roles = Vec::new();
    for name in store.roles().await? {
        roles.push(store.role(&name, false).await?);
    }
    Ok(object(StatusCode::OK, &All { roles }))
}

pub(super) async fn one(auth_request: &AuthRequest<'_>, name: &str) -> Result<Response, ApiError> {
    let store = auth_request.store();
    match auth_request.parts.method.as_str() {
        "PUT" => put(auth_request, name).await,
        "DELETE" => store.delete_role(name).await.map(|()| done()),
        _ => Ok(object(StatusCode::OK, &store.role(name, false).await?)),
    }
}

async fn put(auth_request: &AuthRequest<'_>, name: &str) -> Result<Response, ApiError> {
    let bad = |text| Err(ApiError::new(StatusCode::BAD_REQUEST, text));
    let role: Role = auth_request.read()?;
    if role.role != name {
        return bad("Role JSON name does not match the name in the URL");
    }
    let store = auth_request.store();
    if !role.changes() {
        store.create_role(&role).await?;
        return Ok(object(StatusCode::CREATED, &role));
    }
    if !role.permissions.is_empty() {
        return bad("Role JSON contains both permissions and grant/revoke");
    }
    Ok(object(StatusCode::OK, &store.update_role(&role).await?))
}
