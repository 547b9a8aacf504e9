//! The attributes of a request that authorization decides on.

use crate::user::User;

/// The attributes of a request that authorization decides on (Kubernetes' `authorizer.Attributes`).
#[derive(Clone, Copy, Debug)]
pub struct Attributes<'a> {
    /// The authenticated user making the request.
    pub user: &'a User,
    /// `get`, `list`, `watch`, `create`, …; for non-resource requests, the HTTP method in lower case.
    pub verb: &'a str,
    /// The namespace; empty for cluster-scoped resources and for all namespaces.
    pub namespace: &'a str,
    /// The API group, empty for the core group.
    pub group: &'a str,
    /// The version within the group.
    pub version: &'a str,
    /// The plural resource; empty if the path names none.
    pub resource: &'a str,
    /// The subresource, such as `status`, or empty.
    pub subresource: &'a str,
    /// The object's name, or empty.
    pub name: &'a str,
    /// Whether this is a resource request, as opposed to a non-resource URL.
    pub is_resource: bool,
    /// The whole path of the request.
    pub path: &'a str,
    /// The valid requirements of the request's field selector.
    pub fields: &'a [FieldRequirement<'a>],
}

/// One requirement of a field selector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FieldRequirement<'a> {
    /// The field, `spec.nodeName` for example.
    pub(crate) field: &'a str,
    /// Whether the field must have the value; otherwise it must not.
    pub(crate) is_equal: bool,
    /// The value that the field is compared with.
    pub(crate) value: &'a str,
}

impl<'a> FieldRequirement<'a> {
    /// Borrows the result of [`api::selector::requirements`].
    pub(crate) fn list_of(requirements: &'a [(String, bool, String)]) -> Vec<Self> {
        let borrow = |(field, is_equal, value): &'a (String, bool, String)| Self {
            field,
            is_equal: *is_equal,
            value,
        };
        requirements.iter().map(borrow).collect()
    }
}

impl<'a> Attributes<'a> {
    /// Returns the attributes of a resource request without namespace or name.
    #[must_use]
    pub(crate) fn of_resource(
        user: &'a User,
        verb: &'a str,
        group: &'a str,
        resource: &'a str,
    ) -> Self {
        Self {
            user,
            verb,
            namespace: "",
            group,
            version: "*",
            resource,
            subresource: "",
            name: "",
            is_resource: true,
            path: "",
            fields: &[],
        }
    }

    /// Returns the attributes of a non-resource request.
    #[must_use]
    pub(crate) fn of_path(user: &'a User, verb: &'a str, path: &'a str) -> Self {
        Self {
            version: "",
            is_resource: false,
            path,
            ..Self::of_resource(user, verb, "", "")
        }
    }

    /// Returns the resource with its subresource, such as `pods/log`.
    #[must_use]
    pub(crate) fn whole_resource(&self) -> std::borrow::Cow<'a, str> {
        match self.subresource {
            "" => self.resource.into(),
            part => format!("{}/{part}", self.resource).into(),
        }
    }
}
