//! Service account issuer discovery (OIDC): serves the OpenID configuration and the JWKS with which other systems
//! verify tokens.

use bytes::Bytes;
use http::header::CACHE_CONTROL;
use http::request::Parts;
use http::{HeaderValue, Response};

use crate::chain::{host, reply};
use crate::config_file::ConfigError;
use crate::flags::Flags;
use crate::serve::Body;
use crate::tokens::{PublicKey, discovery};

/// The OIDC discovery documents that the server publishes.
pub struct Published {
    issuer: String,
    /// An external JWKS URL (`--service-account-jwks-uri`).
    jwks_uri: Option<String>,
    keys: Vec<PublicKey>,
}

impl Published {
    /// Builds the documents from the flags; `None` if there are no keys or the issuer is not a usable URL.
    ///
    /// # Errors
    /// The JWKS URI is not an https URL.
    pub(crate) fn new(flags: &Flags, keys: &[PublicKey]) -> Result<Option<Self>, ConfigError> {
        let jwks_uri = flags.service_account_jwks_uri.clone();
        if let Some(uri) = &jwks_uri
            && !uri.starts_with("https://")
        {
            return Err(format!(
                "service-account-jwks-uri requires https scheme, parsed as: {uri}"
            )
            .into());
        }
        let issuer = flags.service_account_issuer.first();
        let issuer = issuer.filter(|issuer| issuer.starts_with("https://") && !keys.is_empty());
        Ok(issuer.map(|issuer| Self {
            issuer: issuer.clone(),
            jwks_uri,
            keys: keys.to_vec(),
        }))
    }

    /// Serves the OpenID configuration or the JWKS; `None` for other paths.
    #[must_use]
    pub fn respond(&self, parts: &Parts) -> Option<Response<Body>> {
        let (media, document) = match parts.uri.path() {
            discovery::CONFIGURATION => {
                let here = format!("https://{}{}", host(parts), discovery::KEYS);
                let keys = self.jwks_uri.as_deref().unwrap_or(&here);
                let configuration = discovery::configuration(&self.issuer, keys, &self.keys);
                ("application/json", configuration)
            }
            discovery::KEYS => ("application/jwk-set+json", discovery::keys(&self.keys)),
            _ => return None,
        };
        let mut response = reply::bytes(200, media, Bytes::from(document.to_string()));
        let age = format!("public, max-age={}", discovery::MAX_AGE);
        if let Ok(age) = HeaderValue::from_str(&age) {
            response.headers_mut().insert(CACHE_CONTROL, age);
        }
        Some(response)
    }
}
