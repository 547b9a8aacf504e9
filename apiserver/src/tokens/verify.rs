//! Service account token authentication: verifies the signature, times, audiences and bound objects.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use api::status::text::quote as quoted;
use credentials::Jwt;

use crate::user::{CREDENTIAL_ID, User, common, quoted_list};

use super::PublicKey;
use super::TokenError::{self, Invalid};
use super::claims::{Bound, Claims, Named};
use super::lookup::{Lookup, Referent};

/// By how much the clocks of issuer and verifier may differ.
const CLOCK_SKEW: Duration = Duration::from_secs(60);
const INVALIDATED: &str = "service account token has been invalidated";

/// Verifies the tokens of service accounts.
#[derive(Clone)]
pub struct Verifier {
    /// The accepted issuers (`--service-account-issuer`). New tokens use the first.
    pub issuers: Vec<String>,
    /// The verification keys.
    pub keys: Vec<PublicKey>,
    /// The server's own audiences, used when a request specifies none.
    pub audiences: Vec<String>,
    /// Looks up bound objects.
    pub lookup: Arc<dyn Lookup>,
}

impl Verifier {
    /// Returns a token's user and which of the requested audiences it is valid for. Returns `None` if it is from
    /// another issuer or is not a service account token.
    ///
    /// # Errors
    /// [`TokenError::Invalid`] if the token is rejected. The messages match Kubernetes.
    pub fn verify(
        &self,
        token: &str,
        audiences: &[String],
        now: SystemTime,
    ) -> Result<Option<(User, Vec<String>)>, TokenError> {
        let Some(jwt) = Jwt::parse(token) else {
            return Ok(None);
        };
        if !self.issuers.iter().any(|known| known == jwt.issuer()) {
            return Ok(None);
        }
        self.check_signature(&jwt)?;
        let claims = Claims::of(&jwt.claims)?;
        let fitting = self.match_audiences(&claims.audiences, audiences)?;
        check_times(&claims, now).map_err(|why| Invalid(why.into()))?;
        let user = self.user(&claims, now)?;
        Ok(Some((user, fitting)))
    }

    pub(crate) fn check_signature(&self, jwt: &Jwt<'_>) -> Result<(), TokenError> {
        let keys = self.keys.iter();
        let mut keys = keys
            .filter(|key| jwt.key_id.is_empty() || key.id() == jwt.key_id)
            .peekable();
        if keys.peek().is_none() {
            return Err(Invalid("invalid signature, no keys found".into()));
        }
        match keys.any(|key| jwt.is_signed_by(key)) {
            true => Ok(()),
            false => Err(Invalid(
                "go-jose/go-jose: error in cryptographic primitive".into(),
            )),
        }
    }

    /// Returns the requested audiences that a token has. An empty list of either stands for the server's own.
    pub(super) fn match_audiences(
        &self,
        of_token: &[String],
        requested: &[String],
    ) -> Result<Vec<String>, TokenError> {
        let [of_token, requested] = [of_token, requested].map(|list| match list {
            [] => self.audiences.as_slice(),
            list => list,
        });
        let fitting = common(requested, of_token);
        if fitting.is_empty() && !self.audiences.is_empty() {
            let (of_token, requested) = (quoted_list(of_token), quoted_list(requested));
            return Err(Invalid(format!(
                "token audiences {of_token} is invalid for the target audiences {requested}"
            )));
        }
        Ok(fitting)
    }

    /// Returns the user, if the service account and the bound object still exist.
    fn user(&self, claims: &Claims, now: SystemTime) -> Result<User, TokenError> {
        let (namespace, account) = (&claims.namespace, &claims.account);
        let found = self.lookup.service_account(namespace, &account.name);
        let missing = || format!("serviceaccounts {} not found", quoted(&account.name));
        let found = found.ok_or_else(missing).map_err(Invalid)?;
        if found.uid != account.uid {
            let (uid, claim) = (&found.uid, &account.uid);
            return Err(Invalid(format!(
                "service account UID ({uid}) does not match claim ({claim})"
            )));
        }
        if is_deleted(&found, now) {
            let name = &account.name;
            return Err(Invalid(format!(
                "service account {namespace}/{name} has been deleted"
            )));
        }
        if claims.is_of_webhook {
            let gate = quoted("APIServerWebhookAuthenticationToken");
            return Err(Invalid(format!(
                "feature gate {gate} is disabled, but token is webhook bound"
            )));
        }
        let mut user = User::of_service_account(namespace, &account.name, &account.uid);
        let mut put = |key: &str, value: &str| {
            if !value.is_empty() {
                let key = format!("authentication.kubernetes.io/{key}");
                user.extra.insert(key, vec![value.to_owned()]);
            }
        };
        match &claims.bound {
            Bound::None => {}
            Bound::Secret(secret) => {
                let found = self.lookup.secret(namespace, &secret.name);
                check_exists(found, secret, now, "secret")?;
            }
            Bound::Pod(pod, node) => {
                let found = self.lookup.pod(namespace, &pod.name);
                check_exists(found, pod, now, "pod")?;
                if !pod.name.is_empty() && !pod.uid.is_empty() {
                    put("pod-name", &pod.name);
                    put("pod-uid", &pod.uid);
                }
                if let Some(node) = node.as_ref().filter(|node| !node.name.is_empty()) {
                    put("node-name", &node.name);
                    put("node-uid", &node.uid);
                }
            }
            Bound::Node(node) => {
                let found = self.lookup.node(&node.name);
                check_exists(found, node, now, "node")?;
                put("node-name", &node.name);
                put("node-uid", &node.uid);
            }
        }
        if !claims.id.is_empty() {
            let id = format!("JTI={}", claims.id);
            user.extra.insert(CREDENTIAL_ID.into(), vec![id]);
        }
        Ok(user)
    }
}

impl std::fmt::Debug for Verifier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut debug = f.debug_struct("Verifier");
        debug
            .field("issuers", &self.issuers)
            .finish_non_exhaustive()
    }
}

fn check_times(claims: &Claims, now: SystemTime) -> Result<(), &'static str> {
    let now = now
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default();
    let time = |seconds: i64| Duration::from_secs(u64::try_from(seconds).unwrap_or_default());
    let is_ahead = |seconds: Option<i64>| seconds.is_some_and(|at| now + CLOCK_SKEW < time(at));
    if is_ahead(claims.not_before) {
        return Err("service account token is not valid yet");
    }
    let is_expired = |at: i64| now > time(at).saturating_add(CLOCK_SKEW);
    if claims.expiry.is_some_and(is_expired) {
        return Err("service account token has expired");
    }
    match is_ahead(claims.issued) {
        true => Err("service account token is issued in the future"),
        false => Ok(()),
    }
}

fn check_exists(
    found: Option<Referent>,
    claim: &Named,
    now: SystemTime,
    kind: &str,
) -> Result<(), TokenError> {
    let found = found.ok_or_else(|| Invalid(INVALIDATED.into()))?;
    if found.uid != claim.uid {
        return Err(Invalid(format!(
            "{kind} UID ({}) does not match service account {kind} ref claim ({})",
            found.uid, claim.uid
        )));
    }
    match is_deleted(&found, now) {
        true => Err(Invalid(INVALIDATED.into())),
        false => Ok(()),
    }
}

/// Whether an object's `deletionTimestamp` has passed, allowing for clock skew.
fn is_deleted(found: &Referent, now: SystemTime) -> bool {
    let before = now.checked_sub(CLOCK_SKEW);
    let deleted = found.deletion.zip(before);
    deleted.is_some_and(|(deleted, before)| deleted < before)
}
