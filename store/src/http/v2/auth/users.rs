//! Handlers of `/v2/auth/users`: list, get, create and update v2 users.

use axum::http::StatusCode;
use axum::response::Response;
use serde::Serialize;

use super::super::{ApiError, object};
use super::tables::{Role, User};
use super::{AuthRequest, done};

/// A user with its roles expanded.
#[derive(Serialize)]
struct WithRoles {
    user: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    roles: Vec<Role>,
}

#[derive(Serialize)]
struct All {
    /// `null` if there are none.
    users: Option<Vec<WithRoles>>,
}

pub(super) async fn list(auth_request: &AuthRequest<'_>) -> Result<Response, ApiError> {
    let store = auth_request.store();
    let mut users = Vec::new();
    for name in store.users().await? {
        let user = store.user(&name, false).await?;
        let mut roles = Vec::new();
        for role in user.role_names() {
            // A user may still reference a deleted role.
            roles.extend(store.role(role, false).await);
        }
        users.push(WithRoles {
            user: user.user,
            roles,
        });
    }
    let users = (!users.is_empty()).then_some(users);
    Ok(object(StatusCode::OK, &All { users }))
}

pub(super) async fn one(auth_request: &AuthRequest<'_>, name: &str) -> Result<Response, ApiError> {
    let store = auth_request.store();
    match auth_request.parts.method.as_str() {
        "PUT" => put(auth_request, name).await,
        "DELETE" => store.delete_user(name).await.map(|()| done()),
        _ => {
            let user = store.user(name, false).await?;
            let mut roles = Vec::new();
            for role in user.role_names() {
                roles.push(store.role(role, false).await?);
            }
            let user = user.user;
            Ok(object(StatusCode::OK, &WithRoles { user, roles }))
        }
    }
}

async fn put(auth_request: &AuthRequest<'_>, name: &str) -> Result<Response, ApiError> {
    let bad = |text| Err(ApiError::new(StatusCode::BAD_REQUEST, text));
    let user: User = auth_request.read()?;
    if user.user != name {
        return bad("User JSON name does not match the name in the URL");
    }
    let store = auth_request.store();
    let (out, created) = match (user.changes_roles(), user.names_roles()) {
        (true, true) => return bad("User JSON contains both roles and grant/revoke"),
        (true, false) => (store.update_user(user).await?, false),
        (false, true) => (store.create_user(user).await?, false),
        // A request with only a password may create or update the user.
        (false, false) => store.create_or_update_user(user).await?,
    };
    let code = match created {
        true => StatusCode::CREATED,
        false => StatusCode::OK,
    };
    let password = String::new();
    Ok(object(code, &User { password, ..out }))
}
