//! The authenticated user of a request, and the well-known names of users and groups.

/// The user name of an unauthenticated request.
pub(crate) const ANONYMOUS: &str = "system:anonymous";
/// The group of unauthenticated users.
pub(crate) const UNAUTHENTICATED: &str = "system:unauthenticated";
/// The group of all authenticated users.
pub(crate) const AUTHENTICATED: &str = "system:authenticated";
/// The superuser group.
pub(crate) const MASTERS: &str = "system:masters";
/// The prefix of service account user names, followed by `<namespace>:<name>`.
pub(crate) const SERVICE_ACCOUNT_PREFIX: &str = "system:serviceaccount:";
/// The group of all service accounts. With `:<namespace>`, the group of those in one namespace.
pub(crate) const SERVICE_ACCOUNTS: &str = "system:serviceaccounts";
/// The extra attribute that identifies the credential a user presented.
pub(crate) const CREDENTIAL_ID: &str = "authentication.kubernetes.io/credential-id";

/// An authenticated identity, as authorization and admission see it (Kubernetes' `user.Info`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// The unique name, for example `system:serviceaccount:default:builder`.
    pub name: String,
    /// An identifier that distinguishes users who reuse a name; empty if the authenticator sets none.
    pub uid: String,
    /// The groups the user is in.
    pub groups: Vec<String>,
    /// Extra attributes from the authenticator, by key.
    pub extra: std::collections::BTreeMap<String, Vec<String>>,
}

impl User {
    /// Returns the user of a service account.
    #[must_use]
    pub fn of_service_account(namespace: &str, name: &str, uid: &str) -> Self {
        Self {
            name: format!("{SERVICE_ACCOUNT_PREFIX}{namespace}:{name}"),
            uid: uid.into(),
            groups: vec![
                SERVICE_ACCOUNTS.into(),
                format!("{SERVICE_ACCOUNTS}:{namespace}"),
            ],
            extra: std::collections::BTreeMap::new(),
        }
    }

    /// Whether the user is in a group.
    #[must_use]
    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|one| one == group)
    }

    /// Serializes the user as a `UserInfo`, omitting empty fields.
    #[must_use]
    pub fn to_value(&self) -> serde_json::Value {
        let mut user = serde_json::Map::new();
        let mut put = |key: &str, value: serde_json::Value| {
            user.insert(key.to_owned(), value);
        };
        if !self.name.is_empty() {
            put("username", self.name.clone().into());
        }
        if !self.uid.is_empty() {
            put("uid", self.uid.clone().into());
        }
        if !self.groups.is_empty() {
            put("groups", self.groups.clone().into());
        }
        if !self.extra.is_empty() {
            let extra = self.extra.iter();
            put(
                "extra",
                extra
                    .map(|(key, values)| (key.clone(), values.clone()))
                    .collect(),
            );
        }
        serde_json::Value::Object(user)
    }
}

/// Splits a valid service account user name into namespace and name.
#[must_use]
pub(crate) fn service_account(name: &str) -> Option<(&str, &str)> {
    let (namespace, name) = name.strip_prefix(SERVICE_ACCOUNT_PREFIX)?.split_once(':')?;
    let is_label = |label: &str| {
        let inner = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'-';
        !label.is_empty()
            && label.bytes().all(inner)
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let fits = is_label(namespace)
        && namespace.len() <= 63
        && name.len() <= 253
        && name.split('.').all(is_label);
    fits.then_some((namespace, name))
}

/// The audiences that two lists have in common, in the order of the first.
pub(crate) fn common(first: &[String], second: &[String]) -> Vec<String> {
    let both = first.iter().filter(|one| second.contains(one));
    both.cloned().collect()
}

/// Formats groups or audiences as Go's `%q` does: `["a" "b"]`.
pub(crate) fn quoted_list<S: AsRef<str>>(texts: &[S]) -> String {
    let texts: Vec<String> = texts
        .iter()
        .map(|text| api::status::text::quote(text.as_ref()))
        .collect();
    format!("[{}]", texts.join(" "))
}
