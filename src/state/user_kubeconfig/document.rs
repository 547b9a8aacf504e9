//! A kubeconfig as untyped YAML, so that fields of other tools and later versions survive a change. It is read and
//! written in kubectl's dialect, YAML 1.1, in which a bare `no` or `2024_01` is not a string.

use serde_json::{Value, json};

use crate::state::document::yaml;

/// The lists of named entries.
const LISTS: [&str; 3] = ["clusters", "contexts", "users"];
/// What the names of Pintle's clusters and users begin with.
pub(super) const PREFIX: &str = "pintle-";

/// Why a text is no kubeconfig.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Invalid {
    #[error(transparent)]
    Syntax(#[from] gocompat::yaml::Error),
    #[error("{0}")]
    DuplicateKey(String),
    #[error("line {0}: a second document begins here, which kubectl ignores")]
    SecondDocument(usize),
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
#[derive(Clone, PartialEq)]
pub(super) struct Document(Value);

impl Document {
    /// An empty text is an empty kubeconfig.
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, Invalid> {
        let read = gocompat::yaml::read(bytes)?;
        // kubectl ignores a second document and the first of two equal keys, which a rewrite would lose.
        if let Some(message) = read.repeated {
            return Err(Invalid::DuplicateKey(message));
        }
        if let Some(line) = yaml::first_ignored_line(&yaml::decode(bytes)) {
            return Err(Invalid::SecondDocument(line));
        }
        let mut root = read.value;
        if root.is_null() {
            root = json!({"apiVersion": "v1", "kind": "Config"});
        }
        if !root.is_object() || root.get("kind").is_some_and(|kind| kind != "Config") {
            return Err(Invalid::Kind);
        }
        for list in LISTS {
            match &root[list] {
                Value::Null => root[list] = Value::Array(Vec::new()),
                Value::Array(entries) if entries.iter().all(Value::is_object) => {}
                _ => return Err(Invalid::List(list)),
            }
        }
        Ok(Self(root))
    }

    /// The cluster and the user of the current context.
    pub(super) fn current(&self, server: Option<&str>) -> Result<Access, Invalid> {
        let body = |list, key, name: &Value| {
            let entry = name.as_str().and_then(|name| self.find(list, name));
            let body = entry.map(|it| &it[key]).filter(|it| it.is_object());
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

    /// Whether another cluster was merged as `name`. A key rotation changes only the CA, and a move only the URL.
    pub(super) fn has_namesake(&self, name: &str, access: &Access) -> bool {
        let Some(entry) = self.find("clusters", &entry_name(name)) else {
            return false;
        };
        let differs = |key: &str| entry["cluster"][key] != access.cluster[key];
        differs("certificate-authority-data") && differs("server")
    }

    /// Gives all that was merged as `name` a name that is free in the `listed` files too, and returns it.
    pub(super) fn set_aside(&mut self, name: &str, listed: &[Self]) -> String {
        let mut number = 1;
        loop {
            // No local cluster has a dot in its name.
            let candidate = format!("{name}.old-{number}");
            if self.is_free(&candidate) && listed.iter().all(|it| it.is_free(&candidate)) {
                self.rename(name, &candidate);
                return candidate;
            }
            number += 1;
        }
    }

    fn is_free(&self, name: &str) -> bool {
        let entry = entry_name(name);
        self.find("contexts", name).is_none()
            && self.find("clusters", &entry).is_none()
            && self.find("users", &entry).is_none()
    }

    fn rename(&mut self, old: &str, new: &str) {
        self.replace("contexts", "/name", old, new);
        let old_entry = entry_name(old);
        let new_entry = entry_name(new);
        self.replace("clusters", "/name", &old_entry, &new_entry);
        self.replace("users", "/name", &old_entry, &new_entry);
        self.replace("contexts", "/context/cluster", &old_entry, &new_entry);
        self.replace("contexts", "/context/user", &old_entry, &new_entry);
    }

    fn replace(&mut self, list: &str, pointer: &str, old: &str, new: &str) {
        let entries = self.0[list].as_array_mut().into_iter().flatten();
        for value in entries.filter_map(|it| it.pointer_mut(pointer)) {
            if value.as_str() == Some(old) {
                *value = new.into();
            }
        }
    }

    /// Sets the cluster and the user that belong to the context `name`.
    pub(super) fn set_access(&mut self, name: &str, access: Access) {
        let entry = entry_name(name);
        self.set("clusters", &entry, "cluster", access.cluster);
        self.set("users", &entry, "user", access.user);
    }

    pub(super) fn insert(&mut self, name: &str, access: Access) {
        self.set_access(name, access);
        if !self.has_own(name) {
            let entry = entry_name(name);
            let context = json!({"cluster": entry, "user": entry});
            self.set("contexts", name, "context", context);
        }
        self.set_current(name);
    }

    pub(super) fn set_current(&mut self, name: &str) {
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

    pub(super) fn text(&self) -> String {
        gocompat::yaml::write(&self.0)
    }

    pub(super) fn current_context(&self) -> Option<&str> {
        self.0["current-context"]
            .as_str()
            .filter(|name| !name.is_empty())
    }

    /// The names of the contexts that [`Self::insert`] wrote.
    pub(super) fn own_names(&self) -> impl Iterator<Item = &str> {
        self.context_names().filter(|name| self.has_own(name))
    }

    pub(super) fn context_names(&self) -> impl Iterator<Item = &str> {
        self.list("contexts").filter_map(|it| it["name"].as_str())
    }

    /// All that Pintle never changes.
    pub(super) fn foreign_part(&self) -> Self {
        let mut rest = self.clone();
        for name in self.own_names() {
            rest.remove(name);
        }
        rest.0["current-context"] = Value::Null;
        rest
    }

    fn list(&self, list: &str) -> impl Iterator<Item = &Value> {
        self.0[list].as_array().into_iter().flatten()
    }

    pub(super) fn find(&self, list: &str, name: &str) -> Option<&Value> {
        self.list(list).find(|it| it["name"] == name)
    }

    fn set(&mut self, list: &str, name: &str, key: &str, body: Value) {
        let Some(entries) = self.0[list].as_array_mut() else {
            return;
        };
        if entries.iter().all(|it| it["name"] != name) {
            entries.push(json!({"name": name}));
        }
        if let Some(entry) = entries.iter_mut().find(|it| it["name"] == name) {
            entry[key] = body;
        }
    }

    fn delete(&mut self, list: &str, name: &str) {
        if let Some(entries) = self.0[list].as_array_mut() {
            entries.retain(|it| it["name"] != name);
        }
    }
}

/// The name of the cluster and of the user that belong to a context.
pub(super) fn entry_name(context: &str) -> String {
    format!("{PREFIX}{context}")
}
