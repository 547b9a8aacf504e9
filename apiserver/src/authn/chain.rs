//! The authenticator chain: tries each configured authentication method in order.

use std::sync::Arc;
use std::time::SystemTime;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::{HeaderMap, header};
use rustls_pki_types::CertificateDer;

use crate::tokens;
use crate::user::common;

use super::{
    ANONYMOUS, AUTHENTICATED, Anonymous, AuthnError, ClientRoots, FrontProxy, TokenFile,
    UNAUTHENTICATED, User,
};

/// The prefix of a bearer token that is sent as a WebSocket subprotocol.
const SUBPROTOCOL_PREFIX: &str = "base64url.bearer.authorization.k8s.io.";

/// The credentials that a request presents.
#[derive(Clone, Copy, Debug)]
pub struct Credentials<'a> {
    /// The request's headers.
    pub headers: &'a HeaderMap,
    /// The client's certificate chain, leaf first. The TLS handshake has not verified it.
    pub chain: &'a [CertificateDer<'a>],
    /// The request's path.
    pub path: &'a str,
    /// The time at which the request arrived.
    pub now: SystemTime,
}

/// An authenticated user, and the audiences of the credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Authenticated {
    /// The authenticated user.
    pub(crate) user: User,
    /// The requested audiences that the credentials are valid for; empty if they are audience-agnostic.
    pub(crate) audiences: Vec<String>,
}

/// The authenticator chain. Methods that are not configured are skipped.
#[derive(Clone, Debug, Default)]
pub struct Authenticators {
    /// The front-proxy authenticator, if configured.
    pub front_proxy: Option<FrontProxy>,
    /// The CA bundle for client certificate authentication, if configured.
    pub client_roots: Option<ClientRoots>,
    /// Tokens from a file.
    pub token_file: Option<TokenFile>,
    /// Tokens of service accounts.
    pub service_accounts: Option<Arc<tokens::Verifier>>,
    /// Authenticates requests without credentials.
    pub anonymous: Option<Anonymous>,
    /// The server's own audiences (`--api-audiences`).
    pub audiences: Vec<String>,
}

impl Authenticators {
    /// Authenticates a request. Returns `None` if it has no credentials and anonymous requests are disabled; both that
    /// and an error are a 401 `Unauthorized`.
    ///
    /// # Errors
    /// [`AuthnError::Rejected`]: no authenticator accepts the credentials.
    pub fn authenticate(&self, request: &Credentials<'_>) -> Result<Option<User>, AuthnError> {
        let authorization = request.headers.get(header::AUTHORIZATION);
        // A header that is not UTF-8 still counts as credentials, and is rejected.
        let authorization = authorization.map(|value| String::from_utf8_lossy(value.as_bytes()));
        let found = self.decide(request, authorization.as_deref(), &self.audiences)?;
        Ok(found.map(|found| found.user))
    }

    /// Authenticates a token for these audiences, or for this server's if there are none. TokenReview uses this.
    ///
    /// # Errors
    /// [`AuthnError::Rejected`]: no authenticator accepts the token.
    pub(crate) fn authenticate_token(
        &self,
        token: &str,
        audiences: &[String],
        now: SystemTime,
    ) -> Result<Option<Authenticated>, AuthnError> {
        let request = Credentials {
            headers: &HeaderMap::new(),
            chain: &[],
            path: "",
            now,
        };
        let audiences = if audiences.is_empty() {
            &self.audiences
        } else {
            audiences
        };
        self.decide(&request, Some(&format!("Bearer {token}")), audiences)
    }

    fn decide(
        &self,
        request: &Credentials<'_>,
        authorization: Option<&str>,
        audiences: &[String],
    ) -> Result<Option<Authenticated>, AuthnError> {
        // Without a user name header the front-proxy authenticator can only fail, at the cost of a signature check that
        // is never cached. It then runs last, so that requests with a valid client certificate do not pay for it.
        let proxy = self.front_proxy.as_ref();
        let is_proxied = proxy.is_some_and(|proxy| proxy.has_user_header(request.headers));
        let by_proxy = |is_due: bool| match is_due {
            true => self.by_proxy(request, audiences),
            false => Ok(None),
        };
        let authenticators: [&dyn Fn() -> Result<Option<Authenticated>, AuthnError>; 5] = [
            &|| by_proxy(is_proxied),
            &|| self.by_certificate(request),
            &|| match authorization.and_then(bearer) {
                Some(token) => self.by_token(token, audiences, request.now),
                None => Ok(None),
            },
            &|| match websocket_token(request.headers) {
                Ok(Some(token)) => self.by_token(&token, audiences, request.now),
                Ok(None) => Ok(None),
                Err(why) => Err(AuthnError::Rejected(why.into())),
            },
            &|| by_proxy(!is_proxied),
        ];
        let mut errors = Vec::new();
        for authenticator in authenticators {
            match authenticator() {
                Ok(Some(found)) => return Ok(Some(known(found))),
                Ok(None) => {}
                Err(why) => errors.push(why.to_string()),
            }
        }
        if let Some(errors) = api::status::aggregate(errors) {
            return Err(AuthnError::Rejected(errors));
        }
        let anonymous = self.anonymous.as_ref();
        let user = anonymous.and_then(|anonymous| anonymous.user(request.path));
        Ok(user.map(|user| Authenticated {
            user,
            audiences: audiences.to_vec(),
        }))
    }

    fn by_proxy(
        &self,
        request: &Credentials<'_>,
        audiences: &[String],
    ) -> Result<Option<Authenticated>, AuthnError> {
        let Some(proxy) = &self.front_proxy else {
            return Ok(None);
        };
        let user = proxy.user(request.chain, request.headers, request.now)?;
        Ok(user.and_then(|user| self.agnostic(user, audiences)))
    }

    fn by_certificate(
        &self,
        request: &Credentials<'_>,
    ) -> Result<Option<Authenticated>, AuthnError> {
        let (Some(roots), false) = (&self.client_roots, request.chain.is_empty()) else {
            return Ok(None);
        };
        let audiences = Vec::new();
        let user = roots.authenticate(request.chain, request.now)?;
        Ok(user.map(|user| Authenticated { user, audiences }))
    }

    fn by_token(
        &self,
        token: &str,
        audiences: &[String],
        now: SystemTime,
    ) -> Result<Option<Authenticated>, AuthnError> {
        if self.token_file.is_none() && self.service_accounts.is_none() {
            return Ok(None);
        }
        let found = self.find_token(token, audiences, now)?;
        found
            .map(Some)
            .ok_or_else(|| AuthnError::Rejected("invalid bearer token".into()))
    }

    /// Authenticates a static token or a bound service account token; `None` if the token is neither.
    pub(crate) fn find_token(
        &self,
        token: &str,
        audiences: &[String],
        now: SystemTime,
    ) -> Result<Option<Authenticated>, AuthnError> {
        let in_file = self.token_file.as_ref().and_then(|file| file.user(token));
        let in_file = in_file.and_then(|user| self.agnostic(user.clone(), audiences));
        if let Some(found) = in_file {
            return Ok(Some(found));
        }
        let verified = match &self.service_accounts {
            Some(verifier) => verifier.verify(token, audiences, now),
            None => Ok(None),
        };
        Ok(verified?.map(|(user, audiences)| Authenticated { user, audiences }))
    }

    /// Treats audience-agnostic credentials as valid for the server's own audiences.
    pub(crate) fn agnostic(&self, user: User, requested: &[String]) -> Option<Authenticated> {
        let audiences = common(&self.audiences, requested);
        let fits = requested.is_empty() || !audiences.is_empty();
        fits.then_some(Authenticated { user, audiences })
    }
}

/// Adds an authenticated user to the group `system:authenticated`.
pub(crate) fn known(mut found: Authenticated) -> Authenticated {
    let user = &mut found.user;
    let has_group =
        user.name == ANONYMOUS || user.is_in(AUTHENTICATED) || user.is_in(UNAUTHENTICATED);
    if !has_group {
        user.groups.push(AUTHENTICATED.into());
    }
    found
}

/// Removes the bearer tokens from a request's headers, keeping its other WebSocket subprotocols.
pub(super) fn remove_tokens(headers: &mut HeaderMap) {
    headers.remove(header::AUTHORIZATION);
    let values = headers.get_all(header::SEC_WEBSOCKET_PROTOCOL).iter();
    let offers = values.flat_map(|value| value.as_bytes().split(|byte| *byte == b','));
    let (tokens, others): (Vec<&[u8]>, Vec<&[u8]>) = offers
        .map(<[u8]>::trim_ascii)
        .partition(|offer| offer.starts_with(SUBPROTOCOL_PREFIX.as_bytes()));
    if tokens.is_empty() {
        return;
    }
    match http::HeaderValue::from_bytes(&others.join(&b',')) {
        Ok(kept) if !kept.is_empty() => headers.insert(header::SEC_WEBSOCKET_PROTOCOL, kept),
        _ => headers.remove(header::SEC_WEBSOCKET_PROTOCOL),
    };
}

/// The token in an `Authorization` header, if it holds one that is not empty.
#[must_use]
pub fn bearer(authorization: &str) -> Option<&str> {
    let mut words = authorization.trim().splitn(3, ' ');
    let scheme = words.next()?;
    let token = words.next()?;
    (scheme.eq_ignore_ascii_case("bearer") && !token.is_empty()).then_some(token)
}

/// Extracts the token from the WebSocket subprotocol `base64url.bearer.authorization.k8s.io.<token>`, which browsers
/// use because they cannot set headers. The client must also offer another subprotocol, for the server to select.
///
/// # Errors
/// There are several tokens, one cannot be decoded, or it is the only subprotocol. The messages match Kubernetes.
pub fn websocket_token(headers: &HeaderMap) -> Result<Option<String>, &'static str> {
    let has = |name: &str, wanted: &str| {
        let value = headers.get(name).and_then(|value| value.to_str().ok());
        value.is_some_and(|value| value.to_ascii_lowercase().contains(wanted))
    };
    if !has("connection", "upgrade") || !has("upgrade", "websocket") {
        return Ok(None);
    }
    let offers = headers.get_all("sec-websocket-protocol");
    let offers = offers.iter().filter_map(|value| value.to_str().ok());
    let (mut token, mut has_other) = (None, false);
    for offer in offers.flat_map(|value| value.split(',')) {
        let Some(encoded) = offer.trim().strip_prefix(SUBPROTOCOL_PREFIX) else {
            has_other = true;
            continue;
        };
        if token.is_some() {
            return Err("multiple base64.bearer.authorization tokens specified");
        }
        let decoded = URL_SAFE_NO_PAD.decode(encoded);
        let decoded = decoded.map_err(|_| "invalid base64.bearer.authorization token encoding")?;
        let decoded = String::from_utf8(decoded);
        token = Some(decoded.map_err(|_| "invalid base64.bearer.authorization token")?);
    }
    match token.filter(|token| !token.is_empty()) {
        Some(_) if !has_other => Err("missing additional subprotocol"),
        token => Ok(token),
    }
}
