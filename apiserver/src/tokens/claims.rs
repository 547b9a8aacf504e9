//! The JWT claims of a service account token.

use serde_json::{Map, Value, json};

use super::TokenError::{self, Invalid};
use crate::user::SERVICE_ACCOUNT_PREFIX;

/// An object reference in a token.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Named {
    /// The object's name.
    pub(crate) name: String,
    /// The UID; may be empty for the node of a pod.
    pub(crate) uid: String,
}

/// The object that a token is bound to, besides its service account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Bound {
    /// The token is not bound to an object.
    #[default]
    None,
    /// A pod, and the node it runs on if that is known.
    Pod(Named, Option<Named>),
    /// Bound to a Secret.
    Secret(Named),
    /// Bound to a node.
    Node(Named),
}

/// The claims of a token. Times are seconds since 1970.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Claims {
    /// The issuer (`iss`).
    pub(crate) issuer: String,
    /// The audiences (`aud`).
    pub(crate) audiences: Vec<String>,
    /// The expiration time (`exp`).
    pub(crate) expiry: Option<i64>,
    /// The time of issue (`iat`).
    pub(crate) issued: Option<i64>,
    /// The start of validity (`nbf`).
    pub(crate) not_before: Option<i64>,
    /// The unique token ID (`jti`).
    pub(crate) id: String,
    /// The namespace of the service account and the bound object.
    pub(crate) namespace: String,
    /// The service account that the token authenticates.
    pub(crate) account: Named,
    /// The bound object.
    pub(crate) bound: Bound,
    /// The requested expiration of an extended token. Later use causes a warning.
    pub(crate) warn_after: Option<i64>,
    /// Whether it is bound to a webhook configuration, which is not supported.
    pub(super) is_of_webhook: bool,
}

impl Claims {
    /// Returns the subject (`sub`), which is the service account's user name.
    #[must_use]
    pub(crate) fn subject(&self) -> String {
        let (namespace, name) = (&self.namespace, &self.account.name);
        format!("{SERVICE_ACCOUNT_PREFIX}{namespace}:{name}")
    }

    /// Serializes the claims for signing, omitting empty ones.
    #[must_use]
    pub(crate) fn to_value(&self) -> Value {
        let mut own = Map::new();
        own.insert("namespace".into(), self.namespace.clone().into());
        own.insert("serviceaccount".into(), named(&self.account));
        match &self.bound {
            Bound::None => {}
            Bound::Pod(pod, node) => {
                own.insert("pod".into(), named(pod));
                own.extend(node.iter().map(|node| ("node".to_owned(), named(node))));
            }
            Bound::Secret(secret) => {
                own.insert("secret".into(), named(secret));
            }
            Bound::Node(node) => {
                own.insert("node".into(), named(node));
            }
        }
        if let Some(after) = self.warn_after {
            own.insert("warnafter".into(), after.into());
        }
        let mut claims = json!({
            "iss": self.issuer,
            "sub": self.subject(),
            "kubernetes.io": own,
        });
        let mut put = |key: &str, value: Value| claims[key] = value;
        if !self.audiences.is_empty() {
            put("aud", self.audiences.clone().into());
        }
        if !self.id.is_empty() {
            put("jti", self.id.clone().into());
        }
        let times = [
            ("exp", self.expiry),
            ("iat", self.issued),
            ("nbf", self.not_before),
        ];
        for (key, time) in times {
            if let Some(time) = time {
                put(key, time.into());
            }
        }
        claims
    }

    /// Parses the claims from a token's JSON payload.
    ///
    /// # Errors
    /// A claim has the wrong type.
    pub(crate) fn of(claims: &Value) -> Result<Self, TokenError> {
        let own = &claims["kubernetes.io"];
        let pod = named_in(own, "pod")?;
        let node = named_in(own, "node")?;
        let secret = named_in(own, "secret")?;
        let bound = match (pod, secret, node) {
            (Some(pod), _, node) => Bound::Pod(pod, node),
            (None, Some(secret), _) => Bound::Secret(secret),
            (None, None, Some(node)) => Bound::Node(node),
            (None, None, None) => Bound::None,
        };
        let is_of_webhook = ["validating", "mutating"]
            .iter()
            .any(|kind| !own[format!("{kind}webhookconfiguration")].is_null());
        Ok(Self {
            issuer: string_claim(claims, "iss")?,
            audiences: audiences(&claims["aud"])?,
            expiry: time_claim(claims, "exp")?,
            issued: time_claim(claims, "iat")?,
            not_before: time_claim(claims, "nbf")?,
            id: string_claim(claims, "jti")?,
            namespace: string_claim(own, "namespace")?,
            account: named_in(own, "serviceaccount")?.unwrap_or_default(),
            bound,
            warn_after: time_claim(own, "warnafter")?.filter(|after| *after != 0),
            is_of_webhook,
        })
    }
}

fn named(object: &Named) -> Value {
    let mut value = Map::new();
    for (key, text) in [("name", &object.name), ("uid", &object.uid)] {
        if !text.is_empty() {
            value.insert(key.into(), text.clone().into());
        }
    }
    value.into()
}

fn named_in(value: &Value, key: &str) -> Result<Option<Named>, TokenError> {
    match &value[key] {
        Value::Null => Ok(None),
        found @ Value::Object(_) => Ok(Some(Named {
            name: string_claim(found, "name")?,
            uid: string_claim(found, "uid")?,
        })),
        _ => Err(Invalid(format!("claim {key} is not an object"))),
    }
}

fn string_claim(value: &Value, key: &str) -> Result<String, TokenError> {
    match &value[key] {
        Value::Null => Ok(String::new()),
        Value::String(text) => Ok(text.clone()),
        _ => Err(Invalid(format!("claim {key} is not a string"))),
    }
}

/// Parses a time claim, truncated to seconds.
fn time_claim(value: &Value, key: &str) -> Result<Option<i64>, TokenError> {
    match &value[key] {
        Value::Null => Ok(None),
        // The cast saturates.
        Value::Number(seconds) => Ok(seconds
            .as_i64()
            .or(seconds.as_f64().map(|seconds| seconds as i64))),
        _ => Err(Invalid(
            "expected number value to unmarshal NumericDate".into(),
        )),
    }
}

fn audiences(value: &Value) -> Result<Vec<String>, TokenError> {
    let one = |value: &Value| value.as_str().map(str::to_owned);
    let found = match value {
        Value::Null => Some(Vec::new()),
        Value::Array(values) => values.iter().map(one).collect(),
        value => one(value).map(|one| vec![one]),
    };
    let why = "expected string or array value to unmarshal to Audience";
    found.ok_or_else(|| Invalid(why.into()))
}
