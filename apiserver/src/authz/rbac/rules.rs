//! The RBAC authorizer: an index of the cluster's roles and bindings, and the permissions they give a user.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use api::unstructured::text;
use serde_json::Value;

use crate::authn::{SERVICE_ACCOUNT_PREFIX, User};
use crate::authz::quote::quoted;
use crate::authz::{Attributes, Authorizer, Decision, UserRules, joined};

use super::{GROUP, Rule};

/// A binding's `roleRef`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RoleRef {
    /// The API group.
    pub(crate) group: String,
    /// `Role` or `ClusterRole`.
    pub(crate) kind: String,
    /// The role's name.
    pub(crate) name: String,
}

/// Why a `roleRef` names no rules. The messages match Kubernetes.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RoleError {
    /// Its kind is neither Role nor ClusterRole.
    #[error("unsupported role reference kind: {}", quoted(.0))]
    Kind(String),
    /// There is no `role` or `clusterrole` of this name.
    #[error("{}.{} {} not found", .0, GROUP, quoted(.1))]
    NotFound(&'static str, String),
}

impl RoleRef {
    /// Parses a binding's `roleRef`.
    #[must_use]
    pub(crate) fn of(binding: &Value) -> Self {
        let role = &binding["roleRef"];
        Self {
            group: text(&role["apiGroup"]).to_owned(),
            kind: text(&role["kind"]).to_owned(),
            name: text(&role["name"]).to_owned(),
        }
    }
}

/// Namespace and name; the namespace is empty for cluster-scoped objects.
type Key = (String, String);

#[derive(Debug)]
struct Binding {
    role: RoleRef,
    subjects: Vec<Subject>,
}

/// A subject of a binding, with its description for messages.
#[derive(Debug)]
struct Subject {
    identity: SubjectKey,
    description: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum SubjectKey {
    User(String),
    Group(String),
}

impl SubjectKey {
    fn is(&self, user: &User) -> bool {
        match self {
            Self::User(name) => user.name == *name,
            Self::Group(name) => user.groups.contains(name),
        }
    }
}

/// The bindings of one namespace, or of the whole cluster.
#[derive(Debug, Default)]
struct Scope {
    /// The bindings, by name.
    bindings: BTreeMap<String, Arc<Binding>>,
    /// Sorted binding names by user name.
    users: HashMap<String, BTreeSet<String>>,
    /// Sorted binding names by group.
    groups: HashMap<String, BTreeSet<String>>,
}

impl Scope {
    fn index(&mut self, identity: &SubjectKey) -> (&mut HashMap<String, BTreeSet<String>>, String) {
        match identity {
            SubjectKey::User(name) => (&mut self.users, name.clone()),
            SubjectKey::Group(name) => (&mut self.groups, name.clone()),
        }
    }

    fn put(&mut self, name: &str, binding: Binding) {
        self.remove(name);
        for subject in &binding.subjects {
            let (index, identity) = self.index(&subject.identity);
            index.entry(identity).or_default().insert(name.to_owned());
        }
        self.bindings.insert(name.to_owned(), Arc::new(binding));
    }

    fn remove(&mut self, name: &str) {
        let Some(binding) = self.bindings.remove(name) else {
            return;
        };
        for subject in &binding.subjects {
            let (index, identity) = self.index(&subject.identity);
            let Some(names) = index.get_mut(&identity) else {
                continue;
            };
            names.remove(name);
            if names.is_empty() {
                index.remove(&identity);
            }
        }
    }

    /// Iterates over the bindings for a user's name, then for each group. There may be duplicates.
    fn of<'a>(&'a self, user: &'a User) -> impl Iterator<Item = (&'a str, &'a Binding)> {
        let of_groups = user
            .groups
            .iter()
            .filter_map(|group| self.groups.get(group));
        let names = self.users.get(&user.name).into_iter().chain(of_groups);
        names.flatten().filter_map(|name| {
            let (name, binding) = self.bindings.get_key_value(name)?;
            Some((name.as_str(), binding.as_ref()))
        })
    }
}

/// The roles and bindings of a cluster.
///
/// The cost of a request depends only on the bindings of its user and groups. ClusterRoleBindings are checked before
/// RoleBindings.
#[derive(Debug, Default)]
pub(crate) struct Rules {
    roles: HashMap<Key, Arc<[Rule]>>,
    scopes: HashMap<String, Scope>,
}

impl Rules {
    /// No roles and no bindings.
    #[must_use]
    pub(crate) fn new() -> Self {
        Self::default()
    }

    /// Inserts or replaces a `Role`, `ClusterRole`, `RoleBinding` or `ClusterRoleBinding`. Other kinds are ignored, as
    /// are namespaced objects without a namespace, and the namespace of cluster-scoped ones.
    pub(crate) fn put(&mut self, kind: &str, namespace: &str, name: &str, object: &Value) {
        let is_of_namespace = kind == "Role" || kind == "RoleBinding";
        if is_of_namespace && namespace.is_empty() {
            return;
        }
        match kind {
            "Role" | "ClusterRole" => {
                let rules = Rule::list_of(object).into();
                self.roles.insert(key(kind, namespace, name), rules);
            }
            "RoleBinding" | "ClusterRoleBinding" => {
                let (namespace, name) = key(kind, namespace, name);
                let subjects = object["subjects"].as_array().into_iter().flatten();
                let binding = Binding {
                    role: RoleRef::of(object),
                    subjects: subjects
                        .filter_map(|subject| subject_of(subject, &namespace))
                        .collect(),
                };
                self.scopes
                    .entry(namespace)
                    .or_default()
                    .put(&name, binding);
            }
            _ => {}
        }
    }

    /// Removes a role or binding from the index.
    pub(crate) fn remove(&mut self, kind: &str, namespace: &str, name: &str) {
        let is_of_namespace = kind == "Role" || kind == "RoleBinding";
        if is_of_namespace && namespace.is_empty() {
            return;
        }
        let (namespace, name) = key(kind, namespace, name);
        match kind {
            "Role" | "ClusterRole" => {
                self.roles.remove(&(namespace, name));
            }
            "RoleBinding" | "ClusterRoleBinding" => {
                let Some(scope) = self.scopes.get_mut(&namespace) else {
                    return;
                };
                scope.remove(&name);
                if scope.bindings.is_empty() {
                    self.scopes.remove(&namespace);
                }
            }
            _ => {}
        }
    }

    /// Resolves the `roleRef` of a binding in this namespace to its rules.
    ///
    /// # Errors
    /// The role does not exist.
    pub(crate) fn of_role(&self, role: &RoleRef, namespace: &str) -> Result<&[Rule], RoleError> {
        let (namespace, resource) = match role.kind.as_str() {
            "Role" => (namespace, "role"),
            "ClusterRole" => ("", "clusterrole"),
            kind => return Err(RoleError::Kind(kind.to_owned())),
        };
        // The empty namespace holds the ClusterRoles, which a reference to a Role must not match.
        let is_role = role.kind == "ClusterRole" || !namespace.is_empty();
        let found = self.roles.get(&(namespace.to_owned(), role.name.clone()));
        found
            .filter(|_| is_role)
            .map(AsRef::as_ref)
            .ok_or_else(|| RoleError::NotFound(resource, role.name.clone()))
    }

    /// Returns a user's rules in a namespace, cluster-wide ones first, and errors for missing roles.
    #[must_use]
    pub(crate) fn of_user(&self, user: &User, namespace: &str) -> (Vec<Rule>, Vec<String>) {
        let (mut rules, mut errors) = (Vec::new(), Vec::new());
        for (namespace, scope) in self.scopes(namespace) {
            let bindings: BTreeMap<&str, &Binding> = scope.of(user).collect();
            for binding in bindings.values() {
                match self.of_role(&binding.role, namespace) {
                    Ok(found) => rules.extend_from_slice(found),
                    Err(why) => errors.push(why.to_string()),
                }
            }
        }
        (rules, errors)
    }

    #[cfg(test)]
    pub(super) fn scopes_are_empty(&self) -> bool {
        self.scopes.is_empty()
    }

    /// The bindings of the cluster, then those of the namespace if there is one.
    fn scopes<'a>(&'a self, namespace: &'a str) -> impl Iterator<Item = (&'a str, &'a Scope)> {
        let names = ["", namespace];
        let count = if namespace.is_empty() { 1 } else { 2 };
        let names = names.into_iter().take(count);
        names.filter_map(|name| Some((name, self.scopes.get(name)?)))
    }
}

impl Authorizer for Rules {
    fn authorize(&self, attributes: &Attributes<'_>) -> Decision {
        let user = attributes.user;
        let mut errors = Vec::new();
        for (namespace, scope) in self.scopes(attributes.namespace) {
            for (name, binding) in scope.of(user) {
                match self.of_role(&binding.role, namespace) {
                    Ok(rules) if rules.iter().any(|rule| rule.allows(attributes)) => {
                        return Decision::Allow(allowed(namespace, name, binding, user));
                    }
                    Ok(_) => {}
                    Err(why) => errors.push(why.to_string()),
                }
            }
        }
        match errors.is_empty() {
            true => Decision::NoOpinion(String::new()),
            false => Decision::NoOpinion(format!("RBAC: {}", joined(errors))),
        }
    }

    fn rules(&self, user: &User, namespace: &str) -> UserRules {
        let (rules, errors) = self.of_user(user, namespace);
        UserRules {
            rules,
            is_incomplete: false,
            error: joined(errors),
        }
    }
}

/// Formats the reason for allowing a request: the binding and its first matching subject.
fn allowed(namespace: &str, name: &str, binding: &Binding, user: &User) -> String {
    let subject = binding.subjects.iter().find(|one| one.identity.is(user));
    let subject = subject.map_or("", |one| one.description.as_str());
    let role = format!("{} {}", binding.role.kind, quoted(&binding.role.name));
    let binding = match namespace {
        "" => format!("ClusterRoleBinding {}", quoted(name)),
        namespace => format!("RoleBinding {}", quoted(&format!("{name}/{namespace}"))),
    };
    format!("RBAC: allowed by {binding} of {role} to {subject}")
}

fn subject_of(subject: &Value, of_binding: &str) -> Option<Subject> {
    let name = text(&subject["name"]).to_owned();
    let kind = text(&subject["kind"]).to_owned();
    let (identity, description) = match kind.as_str() {
        "User" => (SubjectKey::User(name.clone()), quoted(&name)),
        "Group" => (SubjectKey::Group(name.clone()), quoted(&name)),
        "ServiceAccount" => {
            let namespace = match text(&subject["namespace"]) {
                "" => of_binding,
                own => own,
            };
            // A service account without a namespace matches no user.
            if namespace.is_empty() {
                return None;
            }
            (
                SubjectKey::User(format!("{SERVICE_ACCOUNT_PREFIX}{namespace}:{name}")),
                quoted(&format!("{name}/{namespace}")),
            )
        }
        _ => return None,
    };
    let description = format!("{kind} {description}");
    Some(Subject {
        identity,
        description,
    })
}

fn key(kind: &str, namespace: &str, name: &str) -> Key {
    let namespace = if kind.starts_with("Cluster") {
        ""
    } else {
        namespace
    };
    (namespace.to_owned(), name.to_owned())
}
