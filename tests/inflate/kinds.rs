//! The kinds that the `edit` ClusterRole may create, and their fields, from the server's OpenAPI documents.

use std::rc::Rc;

use serde_json::Value;

use crate::api::Api;
use crate::node::NAMESPACE;

/// What a field holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    List,
    Map,
    Text,
    Count,
    Struct,
    Other,
}

/// A schema, with the name of its type if it has one.
#[derive(Clone, Copy)]
pub(crate) struct Type<'a> {
    pub(crate) name: &'a str,
    pub(crate) schema: &'a Value,
    all: &'a Value,
}

impl<'a> Type<'a> {
    fn resolve(self, schema: &'a Value) -> Self {
        let reference = schema["$ref"]
            .as_str()
            .or(schema["allOf"][0]["$ref"].as_str());
        let Some(reference) = reference else {
            return Self {
                name: "",
                schema,
                ..self
            };
        };
        let key = reference.rsplit('/').next().unwrap();
        let name = key.rsplit('.').next().unwrap();
        Self {
            name,
            schema: &self.all[key],
            ..self
        }
    }

    /// A field of a struct; or, for `*`, an item of a list or a value of a map.
    pub(crate) fn child(self, step: &str) -> Self {
        self.resolve(match self.shape() {
            Shape::List => &self.schema["items"],
            Shape::Map => &self.schema["additionalProperties"],
            _ => &self.schema["properties"][step],
        })
    }

    pub(crate) fn shape(self) -> Shape {
        match (self.name, self.schema["type"].as_str()) {
            ("IntOrString", _) | (_, Some("integer")) => Shape::Count,
            ("Quantity", _) | (_, Some("string")) => Shape::Text,
            (_, Some("array")) => Shape::List,
            _ if self.schema["additionalProperties"].is_object() => Shape::Map,
            _ if self.schema["properties"].is_object() => Shape::Struct,
            _ => Shape::Other,
        }
    }

    /// The names of a struct's boolean fields.
    pub(crate) fn booleans(self) -> impl Iterator<Item = &'a String> {
        let fields = self.schema["properties"].as_object().into_iter().flatten();
        fields.filter_map(|(name, schema)| (schema["type"] == "boolean").then_some(name))
    }

    fn walk(self, path: &mut Vec<&'a str>, found: &mut Vec<(String, Shape)>) {
        let shape = self.shape();
        let steps: Vec<&str> = match shape {
            Shape::Struct => {
                let fields = self.schema["properties"].as_object().unwrap();
                fields.keys().map(String::as_str).collect()
            }
            Shape::List | Shape::Map => vec!["*"],
            _ => Vec::new(),
        };
        if !matches!(shape, Shape::Struct | Shape::Other) {
            found.push((path.join("."), shape));
        }
        // A create ignores the status.
        for step in steps {
            if !(path.is_empty() && step == "status") {
                path.push(step);
                self.child(step).walk(path, found);
                path.pop();
            }
        }
    }
}

pub(crate) struct Kind {
    /// Such as `Deployment.apps.v1` or `Pod.v1`.
    pub(crate) id: String,
    pub(crate) api_version: String,
    pub(crate) name: String,
    /// The URL path of its objects in [`NAMESPACE`].
    pub(crate) collection: String,
    root: Value,
    schemas: Rc<Value>,
}

impl Kind {
    pub(crate) fn root(&self) -> Type<'_> {
        let all = &*self.schemas;
        Type {
            name: "",
            schema: all,
            all,
        }
        .resolve(&self.root)
    }

    /// The dotted path of each list, map, string and count. `*` stands for an item or a map's value.
    pub(crate) fn fields(&self) -> Vec<(String, Shape)> {
        let mut found = Vec::new();
        self.root().walk(&mut Vec::new(), &mut found);
        found
    }
}

pub(crate) fn editable(admin: &Api) -> Vec<Kind> {
    let get = |path: &str| admin.get(path).unwrap().json();
    let role = get("/apis/rbac.authorization.k8s.io/v1/clusterroles/edit");
    let may_create = |group: &str, resource: &str| {
        role["rules"].as_array().unwrap().iter().any(|rule| {
            let has = |list: &str, it: &str| rule[list].as_array().unwrap().contains(&it.into());
            has("verbs", "create") && has("apiGroups", group) && has("resources", resource)
        })
    };
    let mut kinds = Vec::new();
    for name in get("/openapi/v3")["paths"].as_object().unwrap().keys() {
        let mut document = get(&format!("/openapi/v3/{name}"));
        let schemas = Rc::new(document["components"]["schemas"].take());
        for (path, operations) in document["paths"].as_object().into_iter().flatten() {
            let create = &operations["post"];
            let of = |key| create["x-kubernetes-group-version-kind"][key].as_str();
            let (Some((_, resource)), Some(group), Some(version), Some(name)) = (
                path.split_once("/{namespace}/"),
                of("group"),
                of("version"),
                of("kind"),
            ) else {
                continue;
            };
            if !may_create(group, resource) {
                continue;
            }
            let api_version = format!("{group}/{version}")
                .trim_start_matches('/')
                .to_owned();
            kinds.push(Kind {
                id: format!("{name}.{}", api_version.replace('/', ".")),
                api_version,
                name: name.to_owned(),
                collection: path.replace("{namespace}", NAMESPACE),
                root: create["responses"]["200"]["content"]["application/json"]["schema"].clone(),
                schemas: schemas.clone(),
            });
        }
    }
    kinds
}
