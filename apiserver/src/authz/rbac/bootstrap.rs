//! The RBAC bootstrap policy: the default roles and bindings of Kubernetes 1.37 with its default feature gates.
//!
//! The data is in `v1_37.txt`, one object per paragraph; indented lines belong to the line above:
//!
//! ```text
//! ClusterRole NAME                    Role NAMESPACE NAME
//!   is ROLE                             aggregated into ROLE (label aggregate-to-ROLE)
//!   of ROLE                             aggregates the roles with that label (aggregationRule)
//!   GROUPS RESOURCES VERBS [NAMES]      a rule; lists by commas, - is the core group
//!   url PATHS VERBS                     a rule on paths
//! ClusterRoleBinding NAME ROLE        RoleBinding NAMESPACE NAME ROLE
//!   User NAME | Group NAME | ServiceAccount NAMESPACE NAME
//! ```

use serde_json::{Map, Value, json};

use super::{GROUP, Rule};

const POLICY: &str = include_str!("bootstrap/v1_37.txt");

/// The bootstrap ClusterRoles, Roles, ClusterRoleBindings and RoleBindings, in the order of their creation.
#[must_use]
pub(crate) fn objects() -> Vec<Value> {
    let mut objects: Vec<Value> = Vec::new();
    for line in POLICY.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        match (line.starts_with(' '), objects.last_mut()) {
            (true, Some(object)) => add(object, &words),
            _ => objects.extend(parse_header(&words)),
        }
    }
    objects
}

/// The rules of `system:node`, which [`super::super::node`] applies to resources without a rule of its own.
#[must_use]
pub(crate) fn node_rules() -> Vec<Rule> {
    let mut objects = objects().into_iter();
    let node = objects.find(|object| {
        object["kind"] == "ClusterRole" && object["metadata"]["name"] == "system:node"
    });
    node.as_ref().map(Rule::list_of).unwrap_or_default()
}

fn parse_header(words: &[&str]) -> Option<Value> {
    let (kind, namespace, name, role) = match *words {
        [kind @ "ClusterRole", name] => (kind, None, name, None),
        [kind @ "Role", namespace, name] => (kind, Some(namespace), name, None),
        [kind @ "ClusterRoleBinding", name, role] => (kind, None, name, Some(role)),
        [kind @ "RoleBinding", namespace, name, role] => (kind, Some(namespace), name, Some(role)),
        _ => return None,
    };
    let mut object = json!({
        "apiVersion": format!("{GROUP}/v1"),
        "kind": kind,
        "metadata": {
            "annotations": {"rbac.authorization.kubernetes.io/autoupdate": "true"},
            "labels": {"kubernetes.io/bootstrapping": "rbac-defaults"},
            "name": name,
        },
    });
    if let Some(namespace) = namespace {
        object["metadata"]["namespace"] = namespace.into();
    }
    match role {
        Some(role) => {
            let kind = kind.trim_end_matches("Binding");
            object["roleRef"] = json!({"apiGroup": GROUP, "kind": kind, "name": role});
        }
        None => object["rules"] = Value::Null,
    }
    Some(object)
}

fn add(object: &mut Value, words: &[&str]) {
    let part = |role: &str| format!("{GROUP}/aggregate-to-{role}");
    match *words {
        ["is", role] => object["metadata"]["labels"][part(role)] = "true".into(),
        ["of", role] => {
            let labels: Map<String, Value> = [(part(role), "true".into())].into_iter().collect();
            let selectors = json!([{"matchLabels": labels}]);
            object["aggregationRule"] = json!({"clusterRoleSelectors": selectors});
        }
        ["url", urls, verbs] => push(
            object,
            "rules",
            json!({"nonResourceURLs": list(urls), "verbs": list(verbs)}),
        ),
        ["ServiceAccount", namespace, name] => push(
            object,
            "subjects",
            json!({"kind": "ServiceAccount", "name": name, "namespace": namespace}),
        ),
        [kind @ ("User" | "Group"), name] => push(
            object,
            "subjects",
            json!({"apiGroup": GROUP, "kind": kind, "name": name}),
        ),
        [groups, resources, verbs, ref names @ ..] => {
            let mut rule = json!({
                "apiGroups": list(groups),
                "resources": list(resources),
                "verbs": list(verbs),
            });
            if let [names] = names {
                rule["resourceNames"] = list(names);
            }
            push(object, "rules", rule);
        }
        _ => {}
    }
}

fn list(words: &str) -> Value {
    let words = words.split(',');
    words
        .map(|word| if word == "-" { "" } else { word })
        .collect()
}

fn push(object: &mut Value, key: &str, item: Value) {
    match &mut object[key] {
        Value::Array(items) => items.push(item),
        empty => *empty = vec![item].into(),
    }
}
