//! Bootstrap tokens: `<id>.<secret>`, stored in the Secret `bootstrap-token-<id>` of `kube-system`.

#[cfg(test)]
mod tests;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use ring::hmac;
use serde_json::{Value, json};

use crate::{is_same_secret, secret_data};

/// The namespace of the Secrets.
pub const NAMESPACE: &str = "kube-system";
/// The type of the Secrets.
pub const SECRET_TYPE: &str = "bootstrap.kubernetes.io/token";

const NAME_PREFIX: &str = "bootstrap-token-";
const GROUP: &str = "system:bootstrappers";
const MAX_GROUP_SUFFIX: usize = 256;

/// The content of a bootstrap token's Secret.
pub struct Token {
    id: String,
    secret: String,
    expiration: Option<Timestamp>,
    authenticates: bool,
    signs: bool,
    extra_groups: String,
}

impl Token {
    /// Reads the Secret `name`; `None` if it is of another type, is incomplete, or is not named after its token.
    #[must_use]
    pub fn of(name: &str, secret: &Value) -> Option<Self> {
        let data = |key: &str| secret_data(secret, key);
        let token = Self {
            id: data("token-id"),
            secret: data("token-secret"),
            expiration: expiration(secret),
            authenticates: data("usage-bootstrap-authentication") == "true",
            signs: data("usage-bootstrap-signing") == "true",
            extra_groups: data("auth-extra-groups"),
        };
        let is_valid = secret["type"] == SECRET_TYPE
            && is_part(&token.id, 6)
            && name.strip_prefix(NAME_PREFIX) == Some(token.id.as_str())
            && !token.secret.is_empty();
        is_valid.then_some(token)
    }

    /// The public part of the token.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the user name and groups of a bearer token, if it is this one and may authenticate at `now`.
    #[must_use]
    pub fn authenticate(&self, bearer: &str, now: Timestamp) -> Option<(String, Vec<String>)> {
        let is_match = is_same_secret(bearer, &format!("{}.{}", self.id, self.secret));
        if !is_match || !self.authenticates || self.is_expired(now) {
            return None;
        }
        let mut groups = vec![GROUP.to_owned()];
        if !self.extra_groups.is_empty() {
            for group in self.extra_groups.split(',') {
                groups.push(is_extra_group(group).then(|| group.to_owned())?);
            }
        }
        groups.sort();
        groups.dedup();
        Some((format!("system:bootstrap:{}", self.id), groups))
    }

    /// Returns a detached JWS of `content`, keyed with the token's secret, if the token may sign at `now`.
    #[must_use]
    pub fn sign(&self, content: &str, now: Timestamp) -> Option<String> {
        if !self.signs || self.is_expired(now) {
            return None;
        }
        let header = URL_SAFE_NO_PAD.encode(json!({"alg": "HS256", "kid": self.id}).to_string());
        let message = format!("{header}.{}", URL_SAFE_NO_PAD.encode(content));
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.secret.as_bytes());
        let signature = URL_SAFE_NO_PAD.encode(hmac::sign(&key, message.as_bytes()));
        Some(format!("{header}..{signature}"))
    }

    fn is_expired(&self, now: Timestamp) -> bool {
        self.expiration.is_some_and(|expiration| expiration < now)
    }
}

/// Returns the name of the Secret for a bearer token; `None` if that does not have the form of a bootstrap token.
#[must_use]
pub fn secret_name(bearer: &str) -> Option<String> {
    let (id, secret) = bearer.split_once('.')?;
    (is_part(id, 6) && is_part(secret, 16)).then(|| format!("{NAME_PREFIX}{id}"))
}

/// Returns when a token's Secret expires; `None` if never. A time that cannot be parsed counts as long past.
#[must_use]
pub fn expiration(secret: &Value) -> Option<Timestamp> {
    let text = secret_data(secret, "expiration");
    (!text.is_empty()).then(|| text.parse().unwrap_or(Timestamp::UNIX_EPOCH))
}

fn is_alphanumeric(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

fn is_part(text: &str, length: usize) -> bool {
    text.len() == length && text.bytes().all(is_alphanumeric)
}

/// Extra groups must lie below `system:bootstrappers:`, so that writing a Secret cannot grant any other group.
fn is_extra_group(group: &str) -> bool {
    let suffix = group
        .strip_prefix(GROUP)
        .and_then(|rest| rest.strip_prefix(':'));
    suffix.is_some_and(|suffix| {
        suffix.len() <= MAX_GROUP_SUFFIX
            && suffix.bytes().last().is_some_and(is_alphanumeric)
            && suffix
                .bytes()
                .all(|byte| is_alphanumeric(byte) || matches!(byte, b':' | b'-'))
    })
}
