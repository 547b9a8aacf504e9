//! The claims of legacy service account tokens, which are stored in Secrets and have no audience or expiry.

use serde_json::{Value, json};

use crate::TokenError;

/// The issuer of all legacy tokens.
pub const ISSUER: &str = "kubernetes/serviceaccount";

const NAMESPACE: &str = "kubernetes.io/serviceaccount/namespace";
const SECRET: &str = "kubernetes.io/serviceaccount/secret.name";
const ACCOUNT: &str = "kubernetes.io/serviceaccount/service-account.name";
const UID: &str = "kubernetes.io/serviceaccount/service-account.uid";

/// The claims of a legacy ServiceAccount token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claims<'a> {
    /// The namespace of the ServiceAccount and the Secret.
    pub namespace: &'a str,
    /// The name of the Secret that holds the token.
    pub secret: &'a str,
    /// The name of the ServiceAccount.
    pub account: &'a str,
    /// The UID of the ServiceAccount.
    pub uid: &'a str,
}

impl<'a> Claims<'a> {
    /// Reads a token's payload.
    ///
    /// # Errors
    /// A claim is missing, or the subject is not the ServiceAccount. The messages match Kubernetes.
    pub fn of(payload: &'a Value) -> Result<Self, TokenError> {
        let claim = |key: &str, name: &str| {
            let value = payload[key].as_str().filter(|value| !value.is_empty());
            value.ok_or_else(|| TokenError::Invalid(format!("{name} claim is missing")))
        };
        let subject = claim("sub", "sub")?;
        let claims = Self {
            namespace: claim(NAMESPACE, "namespace")?,
            secret: claim(SECRET, "secretName")?,
            account: claim(ACCOUNT, "serviceAccountName")?,
            uid: claim(UID, "serviceAccountUID")?,
        };
        match subject == claims.subject() {
            true => Ok(claims),
            false => Err(TokenError::Invalid("sub claim is invalid".to_owned())),
        }
    }

    /// Returns the payload to sign.
    #[must_use]
    pub fn to_value(&self) -> Value {
        json!({
            "iss": ISSUER,
            "sub": self.subject(),
            NAMESPACE: self.namespace,
            SECRET: self.secret,
            ACCOUNT: self.account,
            UID: self.uid,
        })
    }

    fn subject(&self) -> String {
        format!("system:serviceaccount:{}:{}", self.namespace, self.account)
    }
}
