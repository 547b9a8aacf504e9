//! The callback behind the `authorizer` variable.

/// Decides the checks that expressions make. Implemented for closures.
pub trait Authorizer {
    /// Whether the check's user may do this.
    fn authorize(&self, check: &AccessCheck) -> Decision;
}

impl<F: Fn(&AccessCheck) -> Decision> Authorizer for F {
    fn authorize(&self, check: &AccessCheck) -> Decision {
        self(check)
    }
}

/// The attributes of one authorization check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct AccessCheck {
    /// Namespace and name of the service account to check; `None` for the user of the request.
    pub service_account: Option<(String, String)>,
    /// The path of a non-resource check.
    pub path: Option<String>,
    /// The API verb, or the HTTP verb of a non-resource check.
    pub verb: String,
    /// The API group.
    pub group: String,
    /// The resource.
    pub resource: String,
    /// The subresource.
    pub subresource: String,
    /// The namespace.
    pub namespace: String,
    /// The object's name.
    pub name: String,
    /// An unparsed field selector; empty for none.
    pub field_selector: String,
    /// An unparsed label selector; empty for none.
    pub label_selector: String,
}

/// The outcome of an authorization check.
#[derive(Clone, Debug, Default)]
pub struct Decision {
    /// Whether access is allowed.
    pub allowed: bool,
    /// The authorizer's reason.
    pub reason: String,
    /// The authorizer's error, if it failed.
    pub error: Option<String>,
}
