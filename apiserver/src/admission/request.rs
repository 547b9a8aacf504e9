//! Admission attributes: the request as a plugin sees it, and the warnings and audit annotations it can add.

use std::collections::BTreeMap;
use std::fmt;

use parking_lot::Mutex;
use serde_json::Value;

use super::unstructured;
use crate::authn::User;
use crate::fault::Status;
use crate::object;

/// The operation that a request performs on an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "the names are those of the API")]
pub enum Operation {
    Create,
    Update,
    Delete,
    Connect,
}

impl Operation {
    /// Returns the name used in messages and AdmissionReviews.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Create => "CREATE",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
            Self::Connect => "CONNECT",
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// An additional authorization check that a plugin makes for the requesting user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PermissionCheck<'a> {
    /// The verb, `approve` for example.
    pub verb: &'a str,
    /// The API group.
    pub group: &'a str,
    /// The version; `*` for all of them.
    pub version: &'a str,
    /// The plural resource, which need not be served.
    pub resource: &'a str,
    /// The namespace, or empty.
    pub namespace: &'a str,
    /// The name, or empty.
    pub name: &'a str,
}

/// The warnings and audit annotations that plugins add to a request.
#[derive(Debug, Default)]
pub struct Notes {
    /// Warnings for the client, in order.
    pub(crate) warnings: Mutex<Vec<String>>,
    /// Annotations of the audit event, by `plugin/key`.
    pub(crate) audit: Mutex<BTreeMap<String, String>>,
}

/// The attributes of a request, without its new object (Kubernetes' `admission.Attributes`).
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The operation being admitted.
    pub operation: Operation,
    /// The API group of the resource, empty for the core group.
    pub group: &'a str,
    /// The version within the group.
    pub version: &'a str,
    /// The plural resource.
    pub resource: &'a str,
    /// The subresource, such as `status`, or empty.
    pub subresource: &'a str,
    /// The kind of the request body; for `pods/eviction` it is `Eviction`.
    pub kind: &'a str,
    /// The namespace in the URL, or empty. For a Namespace, its name.
    pub namespace: &'a str,
    /// The name in the path, or in the object on CREATE. Empty until `generateName` has been applied.
    pub name: &'a str,
    /// The authenticated user making the request.
    pub user: &'a User,
    /// Whether this is a dry run.
    pub is_dry: bool,
    /// The options of the operation, such as `CreateOptions`, if known.
    pub options: Option<&'a Value>,
    /// The stored object, for UPDATE and DELETE.
    pub old: Option<&'a Value>,
    /// Checks whether the user has an additional permission.
    pub may: &'a dyn Fn(&PermissionCheck<'_>) -> bool,
    /// Collects warnings and audit annotations.
    pub notes: &'a Notes,
}

impl fmt::Debug for Request<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Request")
            .field("operation", &self.operation)
            .field("group", &self.group)
            .field("resource", &self.resource)
            .field("subresource", &self.subresource)
            .field("namespace", &self.namespace)
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

impl<'a> Request<'a> {
    /// Returns whether the request is for this resource or any of its subresources.
    #[must_use]
    #[inline]
    pub fn is_of(&self, group: &str, resource: &str) -> bool {
        // Inlined, the core group takes no call of `memcmp`, which with AVX-512 is 40 times slower for empty strings.
        self.group == group && self.resource == resource
    }

    /// Returns whether the request is for this resource itself, not a subresource.
    #[must_use]
    #[inline]
    pub(crate) fn is_main_resource(&self, group: &str, resource: &str) -> bool {
        self.is_of(group, resource) && self.subresource.is_empty()
    }

    /// Returns the old object, or `null`.
    #[must_use]
    pub fn previous(&self) -> &'a Value {
        self.old.unwrap_or(&unstructured::NULL)
    }

    /// Builds a 403 for the object with the given reason. An object without a name is identified by its `generateName`,
    /// or else as `Unknown` (Kubernetes' `admission.NewForbidden`).
    #[must_use]
    pub fn forbidden(&self, object: Option<&Value>, why: impl fmt::Display) -> Status {
        let object = object.unwrap_or(&unstructured::NULL);
        let names = [
            self.name,
            object::name(object),
            object::metadata_str(object, "generateName"),
        ];
        let name = names.into_iter().find(|name| !name.is_empty());
        Status::forbidden(self.group, self.resource, name.unwrap_or("Unknown"), why)
    }

    /// Adds a `Warning` header to the response.
    pub fn warn(&self, text: impl Into<String>) {
        self.notes.warnings.lock().push(text.into());
    }
}
