//! Constrained impersonation: the requester needs the verb `impersonate:<mode>` on the identity, and
//! `impersonate-on:<mode>:<verb>` on what the request does.

use http::HeaderMap;

use super::{AUTHENTICATION, Check, GROUP, Impersonation, with_authentication_group};
use crate::authn::{User, is_domain_path, service_account};

const NODE_PREFIX: &str = "system:node:";
const NODE_NAME: &str = "authentication.kubernetes.io/node-name";
const NODE_KEYS: &str = "authentication.kubernetes.io/associated-node-keys";

/// One way in which an impersonation can be authorized.
pub(crate) struct Attempt {
    /// The constrained mode; empty for the plain verb `impersonate`.
    pub(crate) mode: &'static str,
    /// The requester as the authorizers are to see them.
    pub(crate) requester: User,
    pub(crate) impersonation: Impersonation,
    /// An attribute that this mode never allows, and why.
    pub(crate) excluded: Option<(Check, String)>,
}

/// Returns the ways that apply to an impersonation, from the narrowest to the plain verb `impersonate`.
pub(crate) fn attempts(
    requester: &User,
    wanted: Impersonation,
    headers: &HeaderMap,
) -> Vec<Attempt> {
    let user = &wanted.user;
    let is_name_only = user.uid.is_empty() && user.extra.is_empty() && !headers.contains_key(GROUP);
    let node = user.name.strip_prefix(NODE_PREFIX);
    let node = node.filter(|name| api::validate::name::subdomain(name).is_empty());
    let mut attempts = match (node, service_account(&user.name)) {
        (Some(node), _) if is_name_only => as_node(requester, node),
        (_, Some(_)) if is_name_only => vec![constrained("serviceaccount", requester, &wanted)],
        (None, None) => vec![constrained("user-info", requester, &wanted)],
        _ => Vec::new(),
    };
    attempts.push(Attempt {
        mode: "",
        requester: requester.clone(),
        impersonation: wanted,
        excluded: None,
    });
    attempts
}

fn constrained(mode: &'static str, requester: &User, wanted: &Impersonation) -> Attempt {
    let mut impersonation = wanted.clone();
    for check in &mut impersonation.checks {
        check.group = AUTHENTICATION;
    }
    let excluded = impersonation
        .checks
        .iter()
        .find_map(|check| Some((check.clone(), exclusion(check)?)));
    Attempt {
        mode,
        requester: requester.clone(),
        impersonation,
        excluded,
    }
}

fn exclusion(check: &Check) -> Option<String> {
    let key = &check.subresource;
    let attributes = match (check.resource, check.name.as_str()) {
        ("groups", "") => "the empty string group",
        ("groups", "system:masters") => "the system:masters group",
        ("userextras", _) if !is_domain_path(key) => "an invalid key in extra",
        ("userextras", _) if *key != key.to_lowercase() => "a non-lowercase key in extra",
        ("userextras", "") => "the empty string value in extra",
        _ => return None,
    };
    Some(format!("impersonating {attributes} is not allowed"))
}

fn as_node(requester: &User, node: &str) -> Vec<Attempt> {
    let attempt = |mode, requester, name: &str| Attempt {
        mode,
        requester,
        impersonation: Impersonation {
            checks: vec![Check {
                group: AUTHENTICATION,
                resource: "nodes",
                name: name.to_owned(),
                ..Check::default()
            }],
            user: with_authentication_group(User {
                name: format!("{NODE_PREFIX}{node}"),
                groups: vec!["system:nodes".to_owned()],
                ..User::default()
            }),
        },
        excluded: None,
    };
    let mut attempts = Vec::new();
    let runs_there = requester
        .extra
        .get(NODE_NAME)
        .is_some_and(|names| *names == [node]);
    if runs_there && service_account(&requester.name).is_some() {
        // The permission is the same on every node, so authorizers see neither the node nor the pod.
        let requester = User {
            extra: [(
                NODE_KEYS.to_owned(),
                requester.extra.keys().cloned().collect(),
            )]
            .into(),
            ..requester.clone()
        };
        attempts.push(attempt("associated-node", requester, "*"));
    }
    attempts.push(attempt("arbitrary-node", requester.clone(), node));
    attempts
}
