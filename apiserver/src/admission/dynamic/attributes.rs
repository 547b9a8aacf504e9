//! The request as policies and webhooks see it, and its objects in the version that their rules name.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use api::schema::Gvk;
use parking_lot::Mutex;
use serde_json::{Map, Value, json};

use super::{GROUP, Scope};
use crate::admission::request::Operation;
use crate::auth_chain::AuthChain;
use crate::authn::User;
use crate::cache::{Cache, Entry, Wait};
use crate::fault::{Result, Status};
use crate::object;
use crate::registry::{Served, ServedResource};
use crate::webhook_endpoint::{Caller, Settings};

/// The attributes of a request, without its new object.
pub(crate) struct Attributes<'a> {
    pub(crate) operation: Operation,
    pub(crate) resource: &'a Arc<ServedResource>,
    pub(crate) subresource: &'a str,
    /// The kind of the object: that of the resource, or `Scale`, `Eviction`, `PodExecOptions` and the like.
    pub(crate) kind: Gvk,
    /// Of a Namespace, its name.
    pub(crate) namespace: &'a str,
    /// Empty until `generateName` has been applied, and for the deletion of a collection.
    pub(crate) name: &'a str,
    pub(crate) user: &'a User,
    pub(crate) is_dry: bool,
    /// `CreateOptions`, `UpdateOptions` or `DeleteOptions`; null for CONNECT.
    pub(crate) options: Value,
    /// The stored object; null for CREATE and CONNECT.
    pub(crate) old: &'a Value,
    pub(crate) cache: &'a Cache,
    pub(crate) served: Arc<Served>,
    pub(crate) auth: &'a AuthChain,
    pub(crate) webhooks: &'a Settings,
    /// The warnings of the response.
    pub(crate) warnings: &'a Mutex<Vec<String>>,
    /// Checks the types of a mutated object, prunes it and sets its defaults, as for a request's body.
    pub(crate) decoder: fn(&Target, Value) -> Result<Value>,
}

/// The version of a resource that a rule matched, and the kind of the request's object in that version.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    pub(crate) resource: Arc<ServedResource>,
    pub(crate) kind: Gvk,
}

/// The new and the old object in a [`Target`]'s version. Either may be null.
#[derive(Debug)]
pub(crate) struct Versioned<'a> {
    pub(crate) object: Cow<'a, Value>,
    pub(crate) old: Cow<'a, Value>,
}

impl Scope<'_> {
    /// Whether webhooks never see the request, so that a broken one cannot prevent its own removal.
    pub(crate) fn is_exempt_from_webhooks(self) -> bool {
        &*self.resource.group == GROUP
    }

    /// Whether policies never see the request, for the same reason.
    pub(crate) fn is_exempt_from_policies(self) -> bool {
        &*self.resource.group == GROUP && self.resource.plural.contains("admissionpolic")
    }
}

impl Attributes<'_> {
    pub(crate) fn scope(&self) -> Scope<'_> {
        Scope {
            operation: self.operation,
            resource: self.resource,
            subresource: self.subresource,
        }
    }

    pub(crate) fn caller(&self) -> Caller<'_> {
        Caller {
            cache: self.cache,
            settings: self.webhooks,
        }
    }

    /// Returns the request's own version.
    pub(crate) fn own_target(&self) -> Target {
        Target {
            resource: self.resource.clone(),
            kind: self.kind.clone(),
        }
    }

    /// Returns the other versions of the resource that have the subresource.
    pub(super) fn equivalents(&self) -> impl Iterator<Item = Target> {
        let is_main_resource = self.kind == self.resource.gvk();
        let others = self.served.equivalents(self.resource).filter(|other| {
            self.subresource.is_empty() || other.subresource(self.subresource).is_some()
        });
        others.map(move |other| Target {
            resource: other.clone(),
            kind: match is_main_resource {
                true => other.gvk(),
                false => self.kind.clone(),
            },
        })
    }

    /// Returns the objects in the target's version.
    ///
    /// # Errors
    /// A conversion webhook fails.
    pub(crate) async fn versioned<'v>(
        &'v self,
        target: &Target,
        object: &'v Value,
    ) -> Result<Versioned<'v>> {
        if target.kind == self.kind {
            return Ok(Versioned {
                object: Cow::Borrowed(object),
                old: Cow::Borrowed(self.old),
            });
        }
        Ok(Versioned {
            object: Cow::Owned(self.convert(object.clone(), &target.kind).await?),
            old: Cow::Owned(self.convert(self.old.clone(), &target.kind).await?),
        })
    }

    /// Converts a mutated object back to the request's version.
    ///
    /// # Errors
    /// A conversion webhook fails.
    pub(crate) async fn unversioned(&self, target: &Target, object: Value) -> Result<Value> {
        match target.kind == self.kind {
            true => Ok(object),
            false => self.convert(object, &self.kind).await,
        }
    }

    /// Checks the types of a mutated object in the target's version, prunes it and sets its defaults.
    ///
    /// # Errors
    /// A value is not of its field's type.
    pub(crate) fn decode(&self, target: &Target, patched: Value) -> Result<Value> {
        (self.decoder)(target, patched)
    }

    /// Builds the `AdmissionRequest` without `uid`, `object` and `oldObject`.
    pub(crate) fn request(&self, target: &Target) -> Value {
        let kind =
            |it: &Gvk| json!({"group": &*it.group, "version": &*it.version, "kind": &*it.kind});
        let resource = |it: &ServedResource| json!({"group": &*it.group, "version": &*it.version, "resource": &*it.plural});
        let user = self.user;
        let user = json!({"username": user.name, "uid": user.uid, "groups": user.groups, "extra": user.extra});
        without_empty(json!({
            "kind": kind(&target.kind),
            "resource": resource(&target.resource),
            "subResource": self.subresource,
            "requestKind": kind(&self.kind),
            "requestResource": resource(self.resource),
            "requestSubResource": self.subresource,
            "name": self.name,
            "namespace": self.namespace,
            "operation": self.operation.as_str(),
            "userInfo": without_empty(user),
            "dryRun": self.is_dry,
            "options": self.options,
        }))
    }

    /// Returns the Namespace that the object is in; `None` if it is cluster-scoped, as a Namespace is.
    ///
    /// # Errors
    /// It does not exist.
    pub(crate) async fn namespace_object(&self) -> Result<Option<Arc<Entry>>> {
        if self.namespace.is_empty() || self.is_for_namespace() {
            return Ok(None);
        }
        self.find_namespace().await.map(Some)
    }

    pub(super) async fn find_namespace(&self) -> Result<Arc<Entry>> {
        let namespaces = self.cache.bucket("namespaces");
        if let Some(found) = namespaces.get(self.namespace) {
            return Ok(found);
        }
        let view = self.cache.latest(Wait::Short).await?;
        view.load("namespaces", self.namespace).await?;
        let found = namespaces.get(self.namespace);
        found.ok_or_else(|| Status::not_found("", "namespaces", self.namespace))
    }

    pub(super) fn is_for_namespace(&self) -> bool {
        self.resource.group.is_empty() && &*self.resource.plural == "namespaces"
    }

    /// Adds a `Warning` header to the response, ignoring duplicates.
    pub(crate) fn warn(&self, text: impl Into<String>) {
        let (text, mut all) = (text.into(), self.warnings.lock());
        if !all.contains(&text) {
            all.push(text);
        }
    }

    /// Builds a 403. An object without a name is identified by its `generateName`, or else as `Unknown`.
    pub(crate) fn forbidden(&self, object: &Value, why: impl fmt::Display) -> Status {
        let generated = object::metadata_str(object, "generateName");
        let mut names = [self.name, object::name(object), generated].into_iter();
        let name = names.find(|name| !name.is_empty()).unwrap_or("Unknown");
        Status::forbidden(&self.resource.group, &self.resource.plural, name, why)
    }

    async fn convert(&self, mut object: Value, to: &Gvk) -> Result<Value> {
        if object.is_null() {
            return Ok(object);
        }
        let to = to.api_version();
        match &self.resource.custom {
            Some(custom) => {
                let converted = custom.convert_to(self.caller(), &mut object, &to).await;
                converted.map_err(|failure| Status::internal(failure.message))?;
            }
            None => api::versions::convert(&mut object, &to).map_err(Status::internal)?,
        }
        Ok(object)
    }
}

/// Removes the empty strings, lists and maps among an object's fields, as Go's `omitempty` does.
fn without_empty(mut object: Value) -> Value {
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|_, value| {
            *value != ""
                && !value.as_array().is_some_and(Vec::is_empty)
                && !value.as_object().is_some_and(Map::is_empty)
        });
    }
    object
}
