//! User impersonation (`Impersonate-*` headers).

pub(crate) mod constrained;

use std::collections::BTreeMap;

use api::status::Status;
use gocompat::quote::quote;
use http::HeaderMap;

use crate::access::Attributes;

use super::{
    ANONYMOUS, AUTHENTICATED, SERVICE_ACCOUNTS, UNAUTHENTICATED, User, extra_key, service_account,
};

const AUTHENTICATION: &str = "authentication.k8s.io";
const USER: &str = "impersonate-user";
const GROUP: &str = "impersonate-group";
const UID: &str = "impersonate-uid";
const EXTRA: &str = "impersonate-extra-";

/// The identity that a request impersonates once all checks pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Impersonation {
    /// The authorization checks, in order. The first denial is returned as the 403.
    pub checks: Vec<Check>,
    /// The impersonated user.
    pub user: User,
}

/// One attribute that the requester must be authorized to impersonate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Check {
    group: &'static str,
    resource: &'static str,
    /// The key, for extras.
    subresource: String,
    namespace: String,
    name: String,
}

impl Check {
    /// Returns the authorization attributes of this check for the requesting user.
    #[must_use]
    pub fn attributes<'a>(&'a self, user: &'a User) -> Attributes<'a> {
        Attributes {
            version: "v1",
            subresource: &self.subresource,
            namespace: &self.namespace,
            name: &self.name,
            ..Attributes::of_resource(user, "impersonate", self.group, self.resource)
        }
    }
}

/// Parses the impersonation headers, if there are any.
///
/// # Errors
/// 400: groups, a UID or extras are impersonated without a user.
pub fn impersonation(headers: &HeaderMap) -> Result<Option<Impersonation>, Status> {
    let texts = |name: &str| -> Vec<String> {
        let values = headers.get_all(name).iter();
        let values = values.map(|value| String::from_utf8_lossy(value.as_bytes()));
        values.map(std::borrow::Cow::into_owned).collect()
    };
    let first = |name: &str| texts(name).into_iter().next().unwrap_or_default();
    let (name, uid, groups) = (first(USER), first(UID), texts(GROUP));
    let mut extra: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let names = headers.keys().map(http::HeaderName::as_str);
    for (header, key) in names.filter_map(|name| Some((name, name.strip_prefix(EXTRA)?))) {
        let values = extra.entry(extra_key(key)).or_default();
        values.extend(texts(header));
    }
    let is_empty = groups.is_empty() && extra.is_empty() && uid.is_empty();
    if name.is_empty() && is_empty {
        return Ok(None);
    }
    if name.is_empty() {
        return Err(Status::bad_request(without_user(&groups, &extra, &uid)));
    }
    let account = service_account(&name);
    let mut checks = vec![match account {
        Some((namespace, name)) => Check {
            resource: "serviceaccounts",
            namespace: namespace.into(),
            name: name.into(),
            ..Check::default()
        },
        None => Check {
            resource: "users",
            name: name.clone(),
            ..Check::default()
        },
    }];
    let of_authentication = |resource| Check {
        group: AUTHENTICATION,
        resource,
        ..Check::default()
    };
    if !uid.is_empty() {
        checks.push(Check {
            name: uid.clone(),
            ..of_authentication("uids")
        });
    }
    checks.extend(groups.iter().map(|group| Check {
        resource: "groups",
        name: group.clone(),
        ..Check::default()
    }));
    for (key, values) in &extra {
        checks.extend(values.iter().map(|value| Check {
            subresource: key.clone(),
            name: value.clone(),
            ..of_authentication("userextras")
        }));
    }
    let groups = match account {
        Some((namespace, _)) if groups.is_empty() => vec![
            SERVICE_ACCOUNTS.to_owned(),
            format!("{SERVICE_ACCOUNTS}:{namespace}"),
        ],
        _ => groups,
    };
    let user = with_authentication_group(User {
        name,
        uid,
        groups,
        extra,
    });
    Ok(Some(Impersonation { checks, user }))
}

/// Adds the group `system:authenticated` or `system:unauthenticated`.
fn with_authentication_group(mut user: User) -> User {
    let (group, is_placed) = match user.name == ANONYMOUS {
        true => (UNAUTHENTICATED, user.is_in(UNAUTHENTICATED)),
        false => (
            AUTHENTICATED,
            user.is_in(AUTHENTICATED) || user.is_in(UNAUTHENTICATED),
        ),
    };
    if !is_placed {
        user.groups.push(group.into());
    }
    user
}

/// The message shows the requested identity as Go's `%#v` does.
fn without_user(groups: &[String], extra: &BTreeMap<String, Vec<String>>, uid: &str) -> String {
    let literal = |go_type: &str, items: Vec<String>| match items.is_empty() {
        true => format!("{go_type}(nil)"),
        false => format!("{go_type}{{{}}}", items.join(", ")),
    };
    let strings = |texts: &[String]| literal("[]string", texts.iter().map(quote).collect());
    let extra = extra
        .iter()
        .map(|(key, values)| format!("{}:{}", quote(key), strings(values)));
    format!(
        "requested &user.DefaultInfo{{Name:\"\", UID:{}, Groups:{}, Extra:{}}} without impersonating a user name",
        quote(uid),
        strings(groups),
        literal("map[string][]string", extra.collect()),
    )
}
