//! Authorization of v2 API requests, by basic auth or client certificate.

use axum::http::header::{AUTHORIZATION, HeaderMap};
use axum::http::request::Parts;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::super::{V2Api, only_reads};
use super::store::Store;
use super::tables::{GUEST, ROOT, User};
use crate::auth::Caller;
use crate::rpc::CommonName;

/// The access that a request needs.
#[derive(Debug, Clone, Copy)]
pub(in crate::http::v2) enum Access<'a> {
    /// An operation that requires root.
    Root,
    /// Readable by all, writable only by root.
    RootToWrite,
    /// Access to a key or its subtree.
    Key {
        /// The path after `/v2/keys`.
        key: &'a str,
        /// Whether the request covers the whole subtree.
        recursive: bool,
    },
}

/// Whether a request is authorized.
pub(in crate::http::v2) async fn may(api: &V2Api, parts: &Parts, wanted: Access<'_>) -> bool {
    let only_reads = only_reads(&parts.method);
    if matches!(wanted, Access::RootToWrite) && only_reads {
        return true;
    }
    let store = Store(api);
    if !store.is_enabled().await {
        return true;
    }
    let is_named = parts.headers.contains_key(AUTHORIZATION);
    let user = match is_named {
        true => by_password(&store, &parts.headers).await,
        false => by_certificate(&store, parts).await,
    };
    match (wanted, user) {
        (Access::Key { key, recursive }, Some(user)) => {
            is_permitted(&store, &user, key, recursive, !only_reads).await
        }
        (Access::Key { key, .. }, None) if !is_named => {
            let guest = store.role(GUEST, false).await;
            guest.is_ok_and(|guest| guest.permits(key, false, !only_reads))
        }
        (Access::Root | Access::RootToWrite, Some(user)) => {
            user.role_names().any(|role| role == ROOT)
        }
        (_, None) => false,
    }
}

/// Whether a request passes v3's authentication, which guards all of v2 until that has authentication of its own.
/// Otherwise anyone could make themselves v2's root.
pub(in crate::http::v2) async fn may_enter(api: &V2Api, parts: &Parts) -> bool {
    !has_v3_users(api) || Store(api).is_enabled().await || is_v3_root(api, parts).await
}

/// Whether a request for the members is authorized. Both APIs share them, so v2's root does not outrank v3's.
pub(in crate::http::v2) async fn may_access_members(api: &V2Api, parts: &Parts) -> bool {
    if has_v3_users(api) && !only_reads(&parts.method) {
        return is_v3_root(api, parts).await;
    }
    may(api, parts, Access::RootToWrite).await
}

/// The user whose password the request has, while either API's authentication is on.
pub(in crate::http::v2) async fn verified_user(api: &V2Api, headers: &HeaderMap) -> Option<String> {
    let (name, password) = credentials(headers)?;
    let store = Store(api);
    if store.is_enabled().await {
        return by_password(&store, headers).await.map(|_| name);
    }
    let is_root = has_v3_users(api) && api.member.is_administrator(name.clone(), password).await;
    is_root.then_some(name)
}

fn has_v3_users(api: &V2Api) -> bool {
    api.member.state.read().auth.is_enabled()
}

/// Whether the password, or else the certificate, is that of a v3 user with the root role.
async fn is_v3_root(api: &V2Api, parts: &Parts) -> bool {
    if let Some((name, password)) = credentials(&parts.headers) {
        return api.member.is_administrator(name, password).await;
    }
    let Some(CommonName(name)) = parts.extensions.get() else {
        return false;
    };
    let state = api.member.state.read();
    let caller = Caller {
        user: name.to_string(),
        revision: state.auth.revision(),
    };
    state.auth.may_administer(&caller).is_ok()
}

async fn is_permitted(
    store: &Store<'_>,
    user: &User,
    key: &str,
    recursive: bool,
    write: bool,
) -> bool {
    for role in user.role_names() {
        // A user may still reference a deleted role.
        let role = store.role(role, false).await;
        if role.is_ok_and(|role| role.permits(key, recursive, write)) {
            return true;
        }
    }
    tracing::warn!(user = user.user, key, "invalid access for a user on a key");
    false
}

async fn by_password(store: &Store<'_>, headers: &HeaderMap) -> Option<User> {
    let Some((name, password)) = credentials(headers) else {
        tracing::warn!("malformed basic auth encoding");
        return None;
    };
    let user = store.user(&name, false).await.ok()?;
    if !store.is_valid(&user, password).await {
        tracing::warn!(user = name, "incorrect password");
        return None;
    }
    Some(user)
}

async fn by_certificate(store: &Store<'_>, parts: &Parts) -> Option<User> {
    let CommonName(name) = parts.extensions.get::<CommonName>()?;
    store.user(name, false).await.ok()
}

/// Parses the basic auth header.
pub(in crate::http::v2) fn credentials(headers: &HeaderMap) -> Option<(String, String)> {
    let given = headers.get(AUTHORIZATION)?.to_str().ok()?;
    let (scheme, encoded) = given.split_at_checked(6)?;
    if !scheme.eq_ignore_ascii_case("basic ") {
        return None;
    }
    let text = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
    let (name, password) = text.split_once(':')?;
    Some((name.to_owned(), password.to_owned()))
}
