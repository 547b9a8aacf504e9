//! Address lists, authentication and rate limits.

use std::time::Duration;

use http::{HeaderName, HeaderValue, Method};
use ipnet::IpNet;
use regex::bytes::Regex;

use crate::reader::Reader;
use crate::template::Template;
use crate::value;

const MAX_RESPONSE_HEADERS: usize = 100;

/// The conditions for a request.
#[derive(Debug)]
#[non_exhaustive]
pub struct Access {
    /// `allowlist-source-range` or `whitelist-source-range`.
    pub allowed: Option<Vec<IpNet>>,
    /// `denylist-source-range`.
    pub denied: Vec<IpNet>,
    /// `auth-type`.
    pub basic: Option<BasicAuth>,
    /// `auth-url`.
    pub external: Option<ExternalAuth>,
    /// `auth-tls-secret`.
    pub client_certificate: Option<ClientCertificate>,
    /// `satisfy`: one of the allow list, the password and the auth service suffices.
    pub is_any_enough: bool,
}

/// HTTP basic authentication.
#[derive(Debug)]
#[non_exhaustive]
pub struct BasicAuth {
    /// `auth-secret`.
    pub secret: String,
    /// `auth-secret-type`: the Secret has a key for each user.
    pub is_map: bool,
    /// `WWW-Authenticate`, with `auth-realm`.
    pub challenge: HeaderValue,
}

/// A service that decides on each request.
#[derive(Debug)]
#[non_exhaustive]
pub struct ExternalAuth {
    /// The scheme of `auth-url`.
    pub is_https: bool,
    /// Its host and port; `None` for the host of the request.
    pub address: Option<(String, u16)>,
    /// Its path and query.
    pub target: Template,
    /// `auth-method`.
    pub method: Method,
    /// `auth-signin`, with the parameter that leads back.
    pub sign_in: Option<Template>,
    /// `auth-response-headers`.
    pub response_headers: Vec<HeaderName>,
    /// `auth-request-redirect`.
    pub request_redirect: Option<Template>,
    /// The ConfigMap of `auth-proxy-set-headers`.
    pub headers: Option<String>,
    /// `auth-always-set-cookie`.
    pub always_sets_cookie: bool,
}

/// Authentication by TLS.
#[derive(Debug)]
#[non_exhaustive]
pub struct ClientCertificate {
    /// `auth-tls-secret`; `None` if that is invalid.
    pub secret: Option<String>,
    /// `auth-tls-verify-client`.
    pub verification: Verification,
    /// `auth-tls-verify-depth`: the most intermediate certificates.
    pub depth: u32,
    /// `auth-tls-match-cn`.
    pub subject: Option<Regex>,
    /// `auth-tls-error-page`.
    pub error_page: Option<Template>,
    /// `auth-tls-pass-certificate-to-upstream`.
    pub is_passed_on: bool,
}

/// Which clients pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verification {
    /// Those with a valid certificate.
    Required,
    /// Also those without any.
    Optional,
    /// All; the backend gets the result.
    Reported,
}

/// The limits for each client address.
#[derive(Debug)]
#[non_exhaustive]
pub struct Limits {
    /// `limit-connections`.
    pub concurrent: Option<u32>,
    /// `limit-rpm` and `limit-rps`: the time between two requests, and how many may come early.
    pub rates: [Option<(Duration, u32)>; 2],
    /// `limit-allowlist` or `limit-whitelist`.
    pub exempt: Vec<IpNet>,
}

impl Access {
    /// Whether it keeps any client out.
    #[must_use]
    pub fn is_restricted(&self) -> bool {
        let is_everyone = |it: &IpNet| it.prefix_len() == 0 && it.addr().is_ipv4();
        self.allowed
            .as_ref()
            .is_some_and(|it| !it.iter().any(is_everyone))
            || !self.denied.is_empty()
            || self.has_login()
            || self.client_certificate.is_some()
    }

    /// Whether clients send a password or a session.
    #[must_use]
    pub fn has_login(&self) -> bool {
        self.basic.is_some() || self.external.is_some()
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Self {
        reader.word("enable-global-auth", "false");
        Self {
            allowed: reader
                .networks("allowlist-source-range")
                .or(reader.networks("whitelist-source-range")),
            denied: reader.networks("denylist-source-range").unwrap_or_default(),
            basic: BasicAuth::read(reader),
            external: ExternalAuth::read(reader),
            client_certificate: ClientCertificate::read(reader),
            is_any_enough: reader.word("satisfy", "all or any") == Some("any"),
        }
    }
}

impl BasicAuth {
    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let has_secret = reader.has("auth-secret");
        reader.get("auth-type", "basic, together with auth-secret", |it| {
            (it == "basic" && has_secret).then_some(())
        })?;
        let challenge = reader.get("auth-realm", "one line of text", |realm| {
            let quoted = realm.replace('\\', "\\\\").replace('"', "\\\"");
            value::header(&format!("Basic realm=\"{quoted}\""))
        });
        Some(Self {
            is_map: reader.word("auth-secret-type", "auth-file or auth-map") == Some("auth-map"),
            challenge: challenge.unwrap_or(HeaderValue::from_static("Basic realm=\"\"")),
            secret: reader.reference("auth-secret")?,
        })
    }
}

impl ExternalAuth {
    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let expected = "an HTTP URL whose host is a name, an IPv4 address or $host";
        let mut auth = reader.get("auth-url", expected, Self::at)?;
        let method = reader.word(
            "auth-method",
            "GET, HEAD, POST, PUT, PATCH, DELETE or OPTIONS",
        );
        auth.method = method.and_then(|it| it.parse().ok()).unwrap_or_default();
        let parameter = reader.token("auth-signin-redirect-param");
        auth.sign_in = reader.get(
            "auth-signin",
            "an HTTP URL or a path, with supported variables",
            |url| sign_in(url, parameter.as_deref().unwrap_or("rd")),
        );
        let names = reader.get(
            "auth-response-headers",
            "a comma-separated list of at most 100 header names",
            |text| {
                value::list(text, value::header_name).filter(|it| it.len() <= MAX_RESPONSE_HEADERS)
            },
        );
        auth.response_headers = names.unwrap_or_default();
        auth.request_redirect = reader.template("auth-request-redirect");
        auth.headers = reader.reference("auth-proxy-set-headers");
        auth.always_sets_cookie = reader.is_true("auth-always-set-cookie");
        Some(auth)
    }

    fn at(url: &str) -> Option<Self> {
        let (scheme, rest) = url.split_once("://").filter(|_| value::is_url(url))?;
        let end = rest
            .find(['/', '?'])
            .into_iter()
            .chain(rest.find("$request_uri"))
            .min();
        let (authority, target) = rest.split_at(end.unwrap_or(rest.len()));
        let is_https = scheme == "https";
        let address = match (authority, authority.split_once(':')) {
            ("$host" | "$http_host" | "$best_http_host", _) => None,
            _ if scheme == "$scheme" => return None,
            (_, Some((host, port))) => Some((value::token(host)?, port.parse().ok()?)),
            (host, None) => Some((value::token(host)?, if is_https { 443 } else { 80 })),
        };
        let slash = if target.starts_with(['/', '$']) {
            ""
        } else {
            "/"
        };
        Some(Self {
            is_https,
            address,
            target: Template::parse(&format!("{slash}{target}"))?,
            method: Method::GET,
            sign_in: None,
            response_headers: Vec::new(),
            request_redirect: None,
            headers: None,
            always_sets_cookie: false,
        })
    }
}

impl ClientCertificate {
    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        if !reader.has("auth-tls-secret") {
            return None;
        }
        let verification = match reader.word(
            "auth-tls-verify-client",
            "on, off, optional or optional_no_ca",
        ) {
            Some("off") => return None,
            Some("optional") => Verification::Optional,
            Some("optional_no_ca") => Verification::Reported,
            _ => Verification::Required,
        };
        let subject = reader.get(
            "auth-tls-match-cn",
            "a regular expression that begins with CN=",
            |it| value::regex(it).filter(|_| it.starts_with("CN=")),
        );
        let is_valid = subject.is_some() == reader.has("auth-tls-match-cn");
        Some(Self {
            secret: reader.reference("auth-tls-secret").filter(|_| is_valid),
            verification,
            depth: reader.number("auth-tls-verify-depth").unwrap_or(1),
            subject,
            error_page: reader.location("auth-tls-error-page"),
            is_passed_on: reader.is_true("auth-tls-pass-certificate-to-upstream"),
        })
    }
}

impl Limits {
    /// Whether there is any.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.concurrent.is_some() || self.rates != [None; 2]
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Self {
        let mut positive = |name| reader.number(name).filter(|it| *it > 0);
        let multiplier = positive("limit-burst-multiplier").unwrap_or(5);
        Self {
            concurrent: positive("limit-connections"),
            rates: [("limit-rpm", 60), ("limit-rps", 1)].map(|(name, seconds)| {
                let count = positive(name)?;
                Some((
                    Duration::from_secs(seconds) / count,
                    count.saturating_mul(multiplier),
                ))
            }),
            exempt: reader
                .networks("limit-allowlist")
                .or(reader.networks("limit-whitelist"))
                .unwrap_or_default(),
        }
    }
}

/// Adds the request's URL as `parameter`, unless the URL has that.
fn sign_in(url: &str, parameter: &str) -> Option<Template> {
    if ['?', '&']
        .iter()
        .any(|it| url.contains(&format!("{it}{parameter}=")))
    {
        return value::location(url);
    }
    let separator = if url.contains('?') { '&' } else { '?' };
    value::location(&format!(
        "{url}{separator}{parameter}=$scheme://$http_host$escaped_request_uri"
    ))
}
