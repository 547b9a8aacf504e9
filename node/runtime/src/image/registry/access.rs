//! Registry authentication: handles the `WWW-Authenticate` challenge of a rejected first request with Basic credentials
//! or a Bearer token, which later requests then carry.

#[cfg(test)]
mod tests;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use proto::cri::AuthConfig;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, WWW_AUTHENTICATE};
use reqwest::{Method, RequestBuilder, StatusCode, Url};

use super::retry::Failure;
use super::route::Route;
use super::{body, redirect};
use crate::image::Error;

/// The largest response of a token service.
const MAX_TOKEN_RESPONSE: usize = 1 << 20;

/// Registry credentials from a pull secret.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Credentials {
    Anonymous,
    /// User and password.
    Password(String, String),
    /// An identity token, for the registry's token service.
    Identity(String),
    /// A bearer token for the registry.
    Token(String),
}

/// A `WWW-Authenticate` challenge.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Challenge {
    scheme: String,
    parameters: Vec<(String, String)>,
}

/// Answers the challenge of one host.
pub(super) struct Authorizer<'a> {
    pub(super) route: &'a Route,
    /// The configured headers that this host, and so its token service, may see.
    pub(super) headers: &'a HeaderMap,
    pub(super) login: &'a Credentials,
    pub(super) repository: &'a str,
    /// Whether the host has just rejected a token for the scopes that it named.
    pub(super) is_repeated: bool,
}

impl Credentials {
    /// Extracts this host's credentials from the kubelet's `AuthConfig`, ignoring those for another host.
    pub(super) fn of(auth: &AuthConfig, host: &str) -> Result<Self, Error> {
        let server = auth.server_address.as_str();
        let server = server.split_once("://").map_or(server, |(_, rest)| rest);
        let server = server.split('/').next().unwrap_or_default();
        let hub = |name: &str| name == "docker.io" || name.ends_with(".docker.io");
        if !server.is_empty() && server != host && !(hub(server) && hub(host)) {
            return Ok(Self::Anonymous);
        }
        if !auth.registry_token.is_empty() {
            return Ok(Self::Token(auth.registry_token.clone()));
        }
        // `docker login` stores an identity token together with a user name, and no password.
        let has_token_only = auth.password.is_empty() && !auth.identity_token.is_empty();
        if !auth.username.is_empty() && !has_token_only {
            return Ok(Self::Password(auth.username.clone(), auth.password.clone()));
        }
        if !auth.identity_token.is_empty() {
            return Ok(Self::Identity(auth.identity_token.clone()));
        }
        if auth.auth.is_empty() {
            return Ok(Self::Anonymous);
        }
        let plain = STANDARD
            .decode(&auth.auth)
            .ok()
            .and_then(|b| String::from_utf8(b).ok());
        let plain = plain.as_deref().and_then(|plain| plain.split_once(':'));
        let (user, password) = plain.ok_or_else(|| {
            Error::Unusable("invalid decoded auth: expected user:password".to_owned())
        })?;
        Ok(Self::Password(
            user.to_owned(),
            password.trim_end_matches('\0').to_owned(),
        ))
    }
}

impl Authorizer<'_> {
    /// Returns the `Authorization` value for pulling from the repository, given the headers of the host's rejection.
    pub(super) async fn authorize(&self, response_headers: &HeaderMap) -> Result<String, Failure> {
        if let Credentials::Token(token) = self.login {
            return Ok(format!("Bearer {token}"));
        }
        let challenges = response_headers.get_all(WWW_AUTHENTICATE).iter();
        let challenges: Vec<Challenge> = challenges
            .filter_map(|header| parse(&String::from_utf8_lossy(header.as_bytes())))
            .collect();
        let by = |scheme| {
            challenges
                .iter()
                .find(|c| c.scheme.eq_ignore_ascii_case(scheme))
        };
        if let Some(challenge) = by("Bearer") {
            return Ok(format!("Bearer {}", self.token(challenge).await?));
        }
        match self.login {
            Credentials::Password(user, password) if by("Basic").is_some() => Ok(format!(
                "Basic {}",
                STANDARD.encode(format!("{user}:{password}"))
            )),
            _ => Err(Error::Denied.into()),
        }
    }

    /// Fetches a Bearer token from the realm in the challenge.
    async fn token(&self, challenge: &Challenge) -> Result<String, Failure> {
        let mut method = match self.login {
            Credentials::Identity(_) => Method::POST,
            _ => Method::GET,
        };
        let request = self.token_request(&method, challenge)?;
        let mut response = redirect::follow(self.route, request).await?;
        // Some services take passwords only by OAuth.
        if matches!(self.login, Credentials::Password(..))
            && matches!(
                response.status(),
                StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED
            )
        {
            method = Method::POST;
            let request = self.token_request(&method, challenge)?;
            response = redirect::follow(self.route, request).await?;
        }
        if !response.status().is_success() {
            let context = |cause| format!("failed to authorize: failed to fetch token: {cause}");
            let failure = Failure::status(&method, response).await;
            return Err(failure.map(|error| match error {
                Error::Registry(cause) => Error::Registry(context(cause)),
                Error::Silent(cause) => Error::Silent(context(cause)),
                _ => Error::Denied,
            }));
        }
        let bytes = body::read(response, MAX_TOKEN_RESPONSE).await?;
        read_token(&bytes).map_err(|error| {
            let text = format!("failed to authorize: unable to decode token response: {error}");
            Error::Registry(text).into()
        })
    }

    /// A request by Docker's token protocol for GET, and by OAuth 2 for POST.
    fn token_request(
        &self,
        method: &Method,
        challenge: &Challenge,
    ) -> Result<RequestBuilder, Error> {
        let realm = challenge.parameter("realm").unwrap_or_default();
        let mut url = Url::parse(realm).map_err(|_| {
            Error::Registry(
                "failed to authorize: no realm specified for token auth challenge".to_owned(),
            )
        })?;
        let pull = format!("repository:{}:pull", self.repository);
        let scopes = challenge.parameter("scope").unwrap_or_default();
        let mut scopes: Vec<&str> = scopes.split_whitespace().collect();
        // Not from the start: behind a proxy the repository may have another name, and an unknown one be refused.
        if scopes.is_empty() || (self.is_repeated && !scopes.contains(&pull.as_str())) {
            scopes.push(&pull);
        }
        let service = challenge.parameter("service").map(|name| ("service", name));
        let mut headers = self.headers.clone();
        if method == Method::GET {
            let scopes = scopes.into_iter().map(|scope| ("scope", scope));
            url.query_pairs_mut().extend_pairs(scopes.chain(service));
            let mut request = self.route.client.get(url);
            if let Credentials::Password(user, password) = self.login {
                headers.remove(AUTHORIZATION);
                request = request.basic_auth(user, Some(password));
            }
            return Ok(request.headers(headers));
        }
        let scope = scopes.join(" ");
        let mut fields = vec![("scope", scope.as_str()), ("client_id", "pintle")];
        fields.extend(service);
        match self.login {
            Credentials::Identity(token) => fields.extend([
                ("grant_type", "refresh_token"),
                ("refresh_token", token.as_str()),
            ]),
            Credentials::Password(user, password) => fields.extend([
                ("grant_type", "password"),
                ("username", user.as_str()),
                ("password", password.as_str()),
            ]),
            Credentials::Anonymous | Credentials::Token(_) => {}
        }
        // A form body has the encoding of a query string.
        let mut form = url.clone();
        form.query_pairs_mut().clear().extend_pairs(fields);
        let form = form.query().unwrap_or_default().to_owned();
        let request = self.route.client.post(url).headers(headers).body(form);
        Ok(request.header(CONTENT_TYPE, "application/x-www-form-urlencoded"))
    }
}

impl Challenge {
    fn parameter(&self, name: &str) -> Option<&str> {
        let found = self.parameters.iter().find(|(key, _)| key == name);
        found.map(|(_, value)| value.as_str())
    }
}

fn read_token(response: &[u8]) -> Result<String, gocompat::json::Error> {
    let document = gocompat::json::Document::parse_first(response)?;
    let fields = document.root().object()?;
    let access_token = fields.field("access_token").string()?;
    if access_token.is_empty() {
        return fields.field("token").string();
    }
    Ok(access_token)
}

/// Reads `Scheme key="value",key=value`.
fn parse(header: &str) -> Option<Challenge> {
    let (scheme, mut rest) = header.trim().split_once(' ').unwrap_or((header.trim(), ""));
    let mut parameters = Vec::new();
    while let Some((key, after)) = rest.split_once('=') {
        let (value, left) = match after.strip_prefix('"') {
            Some(quoted) => unquote(quoted)?,
            None => {
                let (value, left) = after.split_once(',').unwrap_or((after, ""));
                (value.to_owned(), left)
            }
        };
        let key = key.trim_matches([' ', '\t', ',']).to_ascii_lowercase();
        parameters.push((key, value.trim().to_owned()));
        rest = left;
    }
    Some(Challenge {
        scheme: scheme.to_owned(),
        parameters,
    })
}

/// Splits the text after an opening quote into the unescaped string and what follows it.
fn unquote(text: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut letters = text.chars();
    loop {
        match letters.next()? {
            '"' => return Some((value, letters.as_str())),
            '\\' => value.push(letters.next()?),
            letter => value.push(letter),
        }
    }
}
