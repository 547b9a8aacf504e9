//! A kubeconfig as untyped YAML, so that fields of other tools and later versions survive a change.

use serde_norway::{Mapping, Value};

/// The lists of named entries.
const LISTS: [&str; 3] = ["clusters", "contexts", "users"];
/// Booleans in YAML 1.1, which kubectl reads, but strings in YAML 1.2, which is written here.
const OLD_BOOLEANS: [&str; 6] = ["y", "n", "yes", "no", "on", "off"];
/// The fields in which those words mean booleans.
const BOOLEAN_FIELDS: [&str; 4] = [
    "colors",
    "disable-compression",
    "insecure-skip-tls-verify",
    "provideClusterInfo",
];

/// Why a text is no kubeconfig.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Invalid {
    #[error(transparent)]
    Syntax(#[from] serde_norway::Error),
    #[error("it is not a mapping of kind Config")]
    Kind,
    #[error("`{0}` is not a list of named entries")]
    List(&'static str),
    #[error("its current context lacks a cluster or a user")]
    Incomplete,
}

/// A server and the credentials for it.
pub(super) struct Access {
    cluster: Value,
    user: Value,
}

/// A mapping, in which each of [`LISTS`] is a list of mappings.
pub(super) struct Document(Value);

impl Document {
    /// An empty text is an empty kubeconfig.
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, Invalid> {
        let mut root: Value = serde_norway::from_slice(bytes)?;
        root.apply_merge()?;
        if root.is_null() {
            root = mapping([("apiVersion", "v1".into()), ("kind", "Config".into())]);
        }
        if !root.is_mapping() || root.get("kind").is_some_and(|kind| kind != "Config") {
            return Err(Invalid::Kind);
        }
        for list in LISTS {
            match &root[list] {
                Value::Null => root[list] = Value::Sequence(Vec::new()),
                Value::Sequence(entries) if entries.iter().all(Value::is_mapping) => {}
                _ => return Err(Invalid::List(list)),
            }
        }
        Ok(Self(root))
    }

    /// The cluster and the user of the current context.
    pub(super) fn current(&self, server: Option<&str>) -> Result<Access, Invalid> {
        let body = |list, key, name: &Value| {
            let entry = name.as_str().and_then(|name| self.find(list, name));
            let body = entry.map(|it| &it[key]).filter(|it| it.is_mapping());
            body.cloned().ok_or(Invalid::Incomplete)
        };
        let context = body("contexts", "context", &self.0["current-context"])?;
        let mut cluster = body("clusters", "cluster", &context["cluster"])?;
        if let Some(server) = server {
            cluster["server"] = server.into();
        }
        let user = body("users", "user", &context["user"])?;
        Ok(Access { cluster, user })
    }

    /// Whether the context `name` is one that [`Self::insert`] wrote.
    pub(super) fn has_own(&self, name: &str) -> bool {
        let context = self.find("contexts", name);
        context.is_some_and(|it| it["context"]["cluster"] == entry_name(name))
    }

    /// Whether a context `name` from elsewhere exists.
    pub(super) fn has_foreign(&self, name: &str) -> bool {
        self.find("contexts", name).is_some() && !self.has_own(name)
    }

    pub(super) fn insert(&mut self, name: &str, access: Access) {
        let entry = entry_name(name);
        self.set("clusters", &entry, "cluster", access.cluster);
        self.set("users", &entry, "user", access.user);
        if !self.has_own(name) {
            let context = mapping([("cluster", (*entry).into()), ("user", entry.into())]);
            self.set("contexts", name, "context", context);
        }
        self.0["current-context"] = name.into();
    }

    /// Removes an own context, and its cluster and user unless another context refers to them.
    pub(super) fn remove(&mut self, name: &str) {
        if !self.has_own(name) {
            return;
        }
        self.delete("contexts", name);
        let entry = entry_name(name);
        for (list, key) in [("clusters", "cluster"), ("users", "user")] {
            if !self.list("contexts").any(|it| it["context"][key] == entry) {
                self.delete(list, &entry);
            }
        }
        if self.0["current-context"] == name {
            self.0["current-context"] = "".into();
        }
    }

    pub(super) fn text(mut self) -> Result<String, Invalid> {
        // The serializer cannot be made to quote a string, so a marker stands where the quotes belong.
        let marker = format!("q{:032x}q", rand::random::<u128>());
        mark_old_booleans(&mut self.0, &marker);
        Ok(serde_norway::to_string(&self.0)?.replace(&marker, "\""))
    }

    fn list(&self, list: &str) -> impl Iterator<Item = &Value> {
        self.0[list].as_sequence().into_iter().flatten()
    }

    fn find(&self, list: &str, name: &str) -> Option<&Value> {
        self.list(list).find(|it| it["name"] == name)
    }

    fn set(&mut self, list: &str, name: &str, key: &str, body: Value) {
        let Some(entries) = self.0[list].as_sequence_mut() else {
            return;
        };
        match entries.iter_mut().find(|it| it["name"] == name) {
            Some(entry) => entry[key] = body,
            None => entries.push(mapping([("name", name.into()), (key, body)])),
        }
    }

    fn delete(&mut self, list: &str, name: &str) {
        if let Some(entries) = self.0[list].as_sequence_mut() {
            entries.retain(|it| it["name"] != name);
        }
    }
}

/// The name of the cluster and of the user that belong to a context.
fn entry_name(context: &str) -> String {
    format!("pintle-{context}")
}

fn mapping<const N: usize>(fields: [(&str, Value); N]) -> Value {
    let fields = fields.into_iter().map(|(key, value)| (key.into(), value));
    Value::Mapping(fields.collect::<Mapping>())
}

fn mark_old_booleans(value: &mut Value, marker: &str) {
    match value {
        Value::String(text) if OLD_BOOLEANS.contains(&text.to_lowercase().as_str()) => {
            *text = format!("{marker}{text}{marker}");
        }
        Value::Sequence(items) => {
            for item in items {
                mark_old_booleans(item, marker);
            }
        }
        Value::Mapping(fields) => {
            for (key, field) in fields {
                if !BOOLEAN_FIELDS.iter().any(|it| key == it) {
                    mark_old_booleans(field, marker);
                }
            }
        }
        _ => {}
    }
}
