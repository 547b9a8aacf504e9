//! What a store's service accounts, token Secrets, roles and bindings grant, and which of that a later store has withdrawn.
//!
//! A restore is often meant to undo the deletion of an application or a namespace, which needs its accounts and bindings
//! back. So a deleted account returns, but with another UID, which its old tokens do not match. Its permissions return
//! with it, since nobody holds them yet. Everybody else keeps only the permissions that both stores grant.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Included, Unbounded};

use apiserver::authz::rbac::{Rule, aggregate, uncovered};
use reconcile::call::{array, text};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const NAMESPACES: &str = "/registry/namespaces/";
const ACCOUNTS: &str = "/registry/serviceaccounts/";
pub(super) const SECRETS: &str = "/registry/secrets/";
const ROLES: &str = "/registry/roles/";
const CLUSTER_ROLES: &str = "/registry/clusterroles/";
/// Where the objects are that [`Grants::of`] reads.
pub(super) const PREFIXES: [&str; 7] = [
    NAMESPACES,
    ACCOUNTS,
    SECRETS,
    ROLES,
    CLUSTER_ROLES,
    "/registry/rolebindings/",
    "/registry/clusterrolebindings/",
];

/// The type of the only Secrets that count.
pub(crate) const TOKEN_TYPE: &str = "kubernetes.io/service-account-token";

/// Objects by their keys in the store.
pub(crate) type Objects = BTreeMap<String, Value>;

/// One piece of access. Objects are named by their keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Grant {
    /// A namespace or a service account, and its UID.
    Identity(String, String),
    /// A Secret with a token. One that is made again under the same name gets the same token.
    Token(String),
    /// Whichever binding it comes from, so that a renamed one withdraws nothing. `namespace` is empty for the cluster.
    Binding {
        role: String,
        namespace: String,
        subject: Subject,
    },
    /// A role, and one of its rules in JSON.
    Rule(String, String),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Subject {
    Account(String),
    User(String),
    Group(String),
}

/// A set of access.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Grants(BTreeSet<Grant>);

impl Grants {
    pub(crate) fn of(objects: &Objects) -> Self {
        let each = objects.iter().map(|(key, it)| Self::of_object(key, it));
        Self(each.flat_map(|it| it.0).collect())
    }

    pub(crate) fn of_object(key: &str, object: &Value) -> Self {
        let is_ending = !object["metadata"]["deletionTimestamp"].is_null();
        // The store and the API may spell one rule differently.
        let rule = |it| Grant::Rule(key.to_owned(), Rule::of(it).to_value().to_string());
        Self(match text(object, "/kind") {
            "Namespace" | "ServiceAccount" if is_ending => BTreeSet::new(),
            "Namespace" | "ServiceAccount" => [identity(key, object)].into(),
            "Secret" => [Grant::Token(key.to_owned())].into(),
            "Role" | "ClusterRole" => array(object, "/rules").iter().map(rule).collect(),
            _ => {
                let subjects = array(object, "/subjects").iter();
                subjects.map(|it| binding(object, it)).collect()
            }
        })
    }

    pub(crate) fn add(&mut self, other: &Self) {
        self.0.extend(other.0.iter().cloned());
    }

    /// Those of both sets.
    pub(crate) fn shared_with(&self, other: &Self) -> Self {
        Self(&self.0 & &other.0)
    }

    pub(crate) fn without(&self, other: &Self) -> Self {
        Self(&self.0 - &other.0)
    }

    pub(crate) fn with(&self, other: &Self) -> Self {
        Self(&self.0 | &other.0)
    }

    /// The roles that these give to users and groups.
    pub(crate) fn of_people(&self) -> Self {
        let is_of_person = |it: &&Grant| matches!(it, Grant::Binding { subject, .. } if !matches!(subject, Subject::Account(_)));
        Self(self.0.iter().filter(is_of_person).cloned().collect())
    }

    /// The accounts, Secrets and roles by which these grant more than `later` does, as kubectl names them.
    pub(crate) fn withdrawn_in(&self, later: &Self) -> BTreeSet<String> {
        let name = |grant: &Grant| match grant {
            _ if later.0.contains(grant) => None,
            Grant::Identity(key, _) if key.starts_with(NAMESPACES) => None,
            Grant::Identity(key, _) | Grant::Token(key) => Some(name(key)),
            Grant::Binding { role, subject, .. } => {
                let subject = match subject {
                    Subject::Account(key) => name(key),
                    Subject::User(user) => format!("user {user:?}"),
                    Subject::Group(group) => format!("group {group:?}"),
                };
                Some(format!("{} of {subject}", name(role)))
            }
            Grant::Rule(role, rule) => {
                let lost = uncovered(&later.rules(role), &[parse(rule)]);
                (!lost.is_empty()).then(|| name(role))
            }
        };
        self.0.iter().filter_map(name).collect()
    }

    /// Takes what is not among these out of a snapshot's objects. `present` has the UIDs that running pods' tokens match.
    pub(crate) fn restrict(&self, objects: &mut Objects, present: &Self) {
        let is_undone = |namespace: &str| {
            let key = format!("{NAMESPACES}{namespace}");
            let object = objects.get(&key);
            object.is_some_and(|it| !self.0.contains(&identity(&key, it)))
        };
        let namespaces = objects.keys().filter_map(|it| it.strip_prefix(NAMESPACES));
        let undone = namespaces.filter(|it| is_undone(it)).map(str::to_owned);
        let undone = BTreeSet::from_iter(undone);
        // The roles through which somebody would gain access with the credentials that they have.
        let mut in_use = BTreeSet::new();
        let renewed = self.renew_accounts(objects, present);
        objects.retain(|key, object| match text(object, "/kind") {
            "Secret" => self.restrict_token(key, object, &renewed),
            _ if undone.contains(text(object, "/metadata/namespace")) => true,
            "RoleBinding" | "ClusterRoleBinding" => self.restrict_binding(object, &mut in_use),
            _ => true,
        });
        let mut pending = Vec::from_iter(in_use.iter().cloned());
        while let Some(key) = pending.pop() {
            for part in parts_of(&key, objects) {
                self.restrict_part(&part, &key, objects);
                pending.extend(in_use.insert(part.clone()).then_some(part));
            }
            if let Some(role) = objects.get_mut(&key) {
                restrict_role(role, &self.rules(&key));
            }
        }
    }

    /// Gives each deleted account the UID of its successor, or a new one. Returns those by the accounts' keys.
    fn renew_accounts(&self, objects: &mut Objects, present: &Self) -> BTreeMap<String, String> {
        let mut renewed = BTreeMap::new();
        for (key, object) in objects {
            if key.starts_with(ACCOUNTS) && !self.0.contains(&identity(key, object)) {
                let successor = present.uid(key).or(self.uid(key)).map(str::to_owned);
                let uid = successor.unwrap_or_else(|| uuid::Uuid::new_v4().to_string());
                object["metadata"]["uid"] = uid.as_str().into();
                renewed.insert(key.clone(), uid);
            }
        }
        renewed
    }

    /// Returns whether a token's Secret may return. That of a renewed account does so empty, and gets a new token.
    fn restrict_token(
        &self,
        key: &str,
        secret: &mut Value,
        renewed: &BTreeMap<String, String>,
    ) -> bool {
        let name = text(
            secret,
            "/metadata/annotations/kubernetes.io~1service-account.name",
        );
        let account = format!("{ACCOUNTS}{}/{name}", text(secret, "/metadata/namespace"));
        let is_held = self.0.contains(&Grant::Token(key.to_owned()));
        let Some(uid) = renewed.get(&account) else {
            return is_held;
        };
        secret["metadata"]["annotations"]["kubernetes.io/service-account.uid"] =
            uid.as_str().into();
        if let Some(data) = secret["data"].as_object_mut() {
            data.remove("token");
        }
        is_held || self.uid(&account).is_none()
    }

    /// Takes a ClusterRole out of an aggregated one that it has left.
    fn restrict_part(&self, part: &str, whole: &str, objects: &mut Objects) {
        let selectors = array(&objects[whole], "/aggregationRule/clusterRoleSelectors").to_vec();
        if !uncovered(&self.rules(whole), &self.rules(part)).is_empty()
            && let Some(labels) = objects
                .get_mut(part)
                .and_then(|it| it["metadata"]["labels"].as_object_mut())
        {
            labels.retain(|label, _| {
                selectors
                    .iter()
                    .all(|it| it["matchLabels"][label].is_null())
            });
        }
    }

    /// Returns whether the binding is still of use.
    fn restrict_binding(&self, object: &mut Value, in_use: &mut BTreeSet<String>) -> bool {
        let subjects = array(object, "/subjects");
        let may_return = |subject: &&Value| {
            let is_deleted_account = matches!(Subject::of(object, subject), Subject::Account(key) if self.uid(&key).is_none());
            let is_held = self.0.contains(&binding(object, subject));
            if is_held && !is_deleted_account {
                in_use.insert(role_of(object));
            }
            is_held || is_deleted_account
        };
        let kept = Vec::from_iter(subjects.iter().filter(may_return).cloned());
        if kept.len() == subjects.len() {
            return true;
        }
        let is_of_use = !kept.is_empty();
        object["subjects"] = kept.into();
        is_of_use
    }

    fn uid(&self, key: &str) -> Option<&str> {
        let first = Grant::Identity(key.to_owned(), String::new());
        match self.0.range((Included(first), Unbounded)).next()? {
            Grant::Identity(found, uid) if found == key => Some(uid),
            _ => None,
        }
    }

    fn rules(&self, role: &str) -> Vec<Rule> {
        let first = Grant::Rule(role.to_owned(), String::new());
        let following = self.0.range((Included(first), Unbounded));
        let rules = following.map_while(|it| match it {
            Grant::Rule(found, rule) if found == role => Some(parse(rule)),
            _ => None,
        });
        rules.collect()
    }
}

impl Subject {
    fn of(binding: &Value, subject: &Value) -> Self {
        let name = text(subject, "/name");
        match (text(subject, "/kind"), text(subject, "/namespace")) {
            ("ServiceAccount", "") => {
                let namespace = text(binding, "/metadata/namespace");
                Self::Account(format!("{ACCOUNTS}{namespace}/{name}"))
            }
            ("ServiceAccount", namespace) => Self::Account(format!("{ACCOUNTS}{namespace}/{name}")),
            ("Group", _) => Self::Group(name.to_owned()),
            _ => Self::User(name.to_owned()),
        }
    }
}

/// An object's key as `resource namespace/name`.
pub(super) fn name(key: &str) -> String {
    let path = key.trim_start_matches("/registry/");
    path.replacen("s/", " ", 1)
}

fn identity(key: &str, object: &Value) -> Grant {
    Grant::Identity(key.to_owned(), text(object, "/metadata/uid").to_owned())
}

fn binding(object: &Value, subject: &Value) -> Grant {
    Grant::Binding {
        role: role_of(object),
        namespace: text(object, "/metadata/namespace").to_owned(),
        subject: Subject::of(object, subject),
    }
}

fn role_of(binding: &Value) -> String {
    let name = text(binding, "/roleRef/name");
    match text(binding, "/roleRef/kind") {
        "Role" => format!("{ROLES}{}/{name}", text(binding, "/metadata/namespace")),
        _ => format!("{CLUSTER_ROLES}{name}"),
    }
}

/// The keys of the ClusterRoles whose rules an aggregated one gets.
fn parts_of(key: &str, objects: &Objects) -> Vec<String> {
    let Some(whole) = objects
        .get(key)
        .filter(|it| it["aggregationRule"].is_object())
    else {
        return Vec::new();
    };
    let empty = json!({"metadata": whole["metadata"], "aggregationRule": whole["aggregationRule"]});
    let is_part = |role: &Value| {
        let part = json!({"metadata": role["metadata"], "rules": role["rules"]});
        !aggregate(&[empty.clone(), part]).is_empty()
    };
    let roles = objects.iter().filter(|it| it.0.starts_with(CLUSTER_ROLES));
    roles
        .filter(|it| is_part(it.1))
        .map(|it| it.0.clone())
        .collect()
}

fn parse(rule: &str) -> Rule {
    Rule::of(&serde_json::from_str(rule).unwrap_or_default())
}

/// Leaves a role what `held` allows too. Taking `held` whole would keep a widening that the restore is meant to undo.
fn restrict_role(role: &mut Value, held: &[Rule]) {
    let own = Vec::from_iter(array(role, "/rules").iter().map(Rule::of));
    if uncovered(held, &own).is_empty() {
        return;
    }
    let common = BTreeSet::from_iter([within(&own, held), within(held, &own)].concat());
    role["rules"] = json!(Vec::from_iter(common.iter().map(Rule::to_value)));
}

/// The parts of `rules` that `limit` allows.
fn within(rules: &[Rule], limit: &[Rule]) -> Vec<Rule> {
    let is_allowed = |rule: &Rule| uncovered(limit, std::slice::from_ref(rule)).is_empty();
    let parts = rules.iter().flat_map(|rule| match is_allowed(rule) {
        true => vec![rule.clone()],
        // No rules cover nothing, so this splits it.
        false => uncovered(&[], std::slice::from_ref(rule)),
    });
    parts.filter(is_allowed).collect()
}
