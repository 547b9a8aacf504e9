//! OpenID Connect authentication: verifies the ID tokens of the configured issuers, and maps their claims to a user.
//!
//! ```text
//! token ─▶ issuer by `iss` ─▶ audience, times, algorithm ─▶ signature (provider: discovery, JWKS) ─▶ mapping ─▶ User
//! ```
//!
//! An issuer is contacted only for its keys. While it is down, the keys that were fetched before stay in use.

mod expression;
mod mapping;
mod provider;
#[cfg(test)]
mod tests;
mod validation;

use std::sync::Arc;

use api::status::field::{self, Error, Path};
use credentials::Jwt;
use gocompat::quote::quote;
use jiff::Timestamp;
use parking_lot::RwLock;
use serde_json::Value;

use super::AuthnError;
use super::config::JwtAuthenticator;
use crate::config_file::ConfigError;
use crate::user::{User, quoted_list};
use mapping::Mapper;
use provider::Provider;

/// The signature algorithms that an issuer may use.
pub(crate) const ALGORITHMS: [&str; 9] = [
    "ES256", "ES384", "ES512", "PS256", "PS384", "PS512", "RS256", "RS384", "RS512",
];
const MAX_ISSUERS: usize = 64;
/// By how many seconds the issuer's clock may be ahead.
const NOT_BEFORE_LEEWAY: i64 = 60;

/// The JWT authenticators of all issuers.
pub(crate) struct Oidc {
    issuers: RwLock<Vec<Arc<Issuer>>>,
    algorithms: Vec<String>,
    /// The issuers of service account tokens, which may not be configured here.
    reserved: Vec<String>,
}

struct Issuer {
    provider: Arc<Provider>,
    mapper: Mapper,
}

impl Oidc {
    pub(crate) fn new(
        configs: &[JwtAuthenticator],
        algorithms: Vec<String>,
        reserved: Vec<String>,
    ) -> Result<Self, ConfigError> {
        if let Some(unknown) = algorithms
            .iter()
            .find(|name| !ALGORITHMS.contains(&name.as_str()))
        {
            return Err(format!("oidc: unsupported signing alg: {}", quote(unknown)).into());
        }
        let oidc = Self {
            issuers: RwLock::default(),
            algorithms,
            reserved,
        };
        oidc.configure(configs)?;
        Ok(oidc)
    }

    /// Replaces all issuers, or none if the configuration is invalid. An unchanged issuer keeps its keys.
    pub(crate) fn configure(&self, configs: &[JwtAuthenticator]) -> Result<(), ConfigError> {
        let root = Path::new("jwt");
        if configs.len() > MAX_ISSUERS {
            return Err(Error::too_many(&root, Some(configs.len()), MAX_ISSUERS)
                .to_string()
                .into());
        }
        let (mut errors, mut mappers) = (Vec::new(), Vec::new());
        for (index, config) in configs.iter().enumerate() {
            let (path, earlier) = (root.index(index), &configs[..index]);
            validation::issuer(
                &config.issuer,
                earlier,
                &self.reserved,
                &path.child("issuer"),
                &mut errors,
            );
            mappers.push(Mapper::compile(config, &path, &mut errors));
        }
        if let Some(message) = field::aggregate(&errors) {
            return Err(message.into());
        }
        let old = self.issuers.read().clone();
        let issuers = configs.iter().zip(mappers).map(|(config, mapper)| {
            let provider = match old.iter().find(|old| old.provider.config == config.issuer) {
                Some(old) => old.provider.clone(),
                None => Arc::new(Provider::new(&config.issuer)?),
            };
            Ok(Arc::new(Issuer { provider, mapper }))
        });
        *self.issuers.write() = issuers.collect::<Result<_, ConfigError>>()?;
        Ok(())
    }

    /// Fetches the keys of all issuers, so that a misconfigured one is logged before its first token arrives.
    pub(crate) async fn prefetch(&self) {
        let issuers = self.issuers.read().clone();
        let fetches = issuers.iter().map(|issuer| issuer.provider.refresh());
        futures::future::join_all(fetches).await;
    }

    /// Returns the user of an ID token; `None` if it is not from a configured issuer.
    pub(crate) async fn authenticate(
        &self,
        token: &str,
        now: Timestamp,
    ) -> Result<Option<User>, AuthnError> {
        let Some(jwt) = Jwt::parse(token) else {
            return Ok(None);
        };
        // Google's tokens may leave out the scheme, against the specification.
        let url = match jwt.issuer() {
            "accounts.google.com" => "https://accounts.google.com",
            url => url,
        };
        let issuer = self
            .issuers
            .read()
            .iter()
            .find(|issuer| issuer.provider.config.url == url)
            .cloned();
        let Some(issuer) = issuer else {
            return Ok(None);
        };
        // These come first, so that a token that fails anyway causes no request to the issuer.
        check_audience(&jwt.claims, &issuer.provider.config.audiences)?;
        check_times(&jwt.claims, now)?;
        self.check_algorithm(&jwt.algorithm)?;
        issuer.provider.verify(&jwt).await?;
        issuer
            .mapper
            .user(jwt.claims)
            .map(Some)
            .map_err(|error| AuthnError::Rejected(format!("oidc: {error}")))
    }

    fn check_algorithm(&self, algorithm: &str) -> Result<(), AuthnError> {
        if self.algorithms.iter().any(|allowed| allowed == algorithm) {
            return Ok(());
        }
        let (expected, found) = (quoted_list(&self.algorithms), quote(algorithm));
        Err(unverified(format!(
            "id token signed with unsupported algorithm, expected {expected} got {found}"
        )))
    }
}

fn unverified(why: String) -> AuthnError {
    AuthnError::Rejected(format!("oidc: verify token: oidc: {why}"))
}

fn check_audience(claims: &Value, accepted: &[String]) -> Result<(), AuthnError> {
    let found = mapping::strings(&claims["aud"]).unwrap_or_default();
    if found.iter().any(|audience| accepted.contains(audience)) {
        return Ok(());
    }
    let expected = match accepted {
        [only] => quote(only),
        several => {
            let mut sorted = several.to_vec();
            sorted.sort();
            format!("in {}", quoted_list(&sorted))
        }
    };
    Err(unverified(format!(
        "expected audience {expected} got {}",
        quoted_list(&found)
    )))
}

fn check_times(claims: &Value, now: Timestamp) -> Result<(), AuthnError> {
    let time = |name: &str| {
        let seconds = match &claims[name] {
            Value::Null => Some(0.0),
            Value::String(text) => text.parse().ok(),
            number => number.as_f64(),
        };
        let time = seconds.and_then(|seconds| Timestamp::from_second(seconds as i64).ok());
        time.ok_or_else(|| unverified(format!("failed to unmarshal claims: {name} is not a time")))
    };
    let show = |time: Timestamp| time.strftime("%Y-%m-%d %H:%M:%S +0000 UTC").to_string();
    let (expiry, not_before) = (time("exp")?, time("nbf")?);
    if expiry < now {
        return Err(unverified(format!(
            "token is expired (Token Expiry: {})",
            show(expiry)
        )));
    }
    if not_before.as_second() > now.as_second() + NOT_BEFORE_LEEWAY {
        let (now, not_before) = (show(now), show(not_before));
        return Err(unverified(format!(
            "current time {now} before the nbf (not before) time: {not_before}"
        )));
    }
    Ok(())
}
