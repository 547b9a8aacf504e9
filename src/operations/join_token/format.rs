//! The text of a join token: `pintle1-<ID>-<payload in base64url>`.
//!
//! ```text
//! | role (1) | expiry (8) | CA pin (32) | secret (16) | key (32, servers only) | URLs | checksum (4) |
//! ```
//! The expiry, in Unix seconds or 0, only explains a refusal: the cluster enforces its own record. The checksum covers
//! the ID too, and distinguishes a badly copied token from one that the cluster refuses.

#[cfg(test)]
mod tests;

use anyhow::{Context, bail};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use rand::seq::IndexedRandom as _;
use sha2::{Digest as _, Sha256};

const PREFIX: &str = "pintle1-";
/// The lengths and the alphabet are those of Kubernetes' bootstrap tokens.
const ID_LENGTH: usize = 6;
const SECRET_LENGTH: usize = 16;
const ALPHABET: &[u8] = b"abcdefghijklmnopqrstuvwxyz0123456789";

/// What a machine joins as.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Role {
    /// Runs pods
    Node,
    /// Also runs the store and the control plane, and holds the cluster's keys
    Server,
}

impl Role {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Server => "server",
        }
    }
}

/// The SHA-256 digest of a CA's public key, which a renewal of the CA keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Pin([u8; 32]);

impl Pin {
    /// The pin of the first certificate in a PEM text.
    pub(crate) fn of(pem: &str) -> anyhow::Result<Self> {
        let info = pki::CertificateInfo::of(pem).map_err(anyhow::Error::msg);
        let key = info.context("invalid CA certificate")?.public_key;
        Ok(Self(Sha256::digest(key).into()))
    }

    /// Whether it is the pin of the first CA of the cluster that has this CA now.
    pub(crate) fn is_first_of(&self, ca: &str) -> bool {
        let own = data_encoding::HEXLOWER.encode(&self.0);
        crate::state::certificates::cluster_id(ca).is_some_and(|id| own.starts_with(&id))
    }

    /// Whether it is the pin of a certificate in a bundle.
    pub(crate) fn is_in(&self, bundle: &str) -> bool {
        pki::certificates(bundle).any(|it| Self::of(it).is_ok_and(|pin| pin == *self))
    }
}

/// A join token. It has no `Debug` and no `Display`, so that it cannot end up in a log.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Token {
    /// The public part.
    pub(crate) id: String,
    pub(crate) secret: String,
    pub(crate) expires: Option<Timestamp>,
    pub(crate) pin: Pin,
    /// A server token's key to the cluster's files. It is never sent or stored.
    pub(crate) key: Option<[u8; 32]>,
    pub(crate) urls: Vec<String>,
}

impl Token {
    pub(crate) fn generate(
        role: Role,
        expires: Option<Timestamp>,
        pin: Pin,
        urls: Vec<String>,
    ) -> Self {
        let text = |length| {
            let bytes = (0..length).filter_map(|_| ALPHABET.choose(&mut rand::rng()));
            bytes.copied().map(char::from).collect()
        };
        Self {
            id: text(ID_LENGTH),
            secret: text(SECRET_LENGTH),
            expires,
            pin,
            key: (role == Role::Server).then(rand::random),
            urls,
        }
    }

    /// Parses a token. White space is ignored, since terminals and mail wrap long lines. No error quotes the text.
    pub(crate) fn parse(text: &str) -> anyhow::Result<Self> {
        let text: String = text
            .trim_start_matches('\u{feff}')
            .split_whitespace()
            .collect();
        if text.is_empty() {
            bail!("the token is empty: pass the output of `pintle token create`");
        }
        let Some(rest) = text.strip_prefix(PREFIX) else {
            bail!(
                "this is not a join token: one starts with `{PREFIX}` and is printed by `pintle token create`"
            );
        };
        Self::decode(rest).context(
            "the token is truncated or mistyped: copy all of it again, or create a new one",
        )
    }

    pub(crate) fn encode(&self) -> String {
        let mut payload = vec![u8::from(self.key.is_some())];
        payload.extend(self.expires.map_or(0, Timestamp::as_second).to_be_bytes());
        payload.extend(self.pin.0);
        payload.extend(self.secret.as_bytes());
        payload.extend(self.key.iter().flatten());
        payload.extend(self.urls.join(" ").as_bytes());
        payload.extend(checksum(&self.id, &payload));
        format!("{PREFIX}{}-{}", self.id, URL_SAFE_NO_PAD.encode(payload))
    }

    pub(crate) fn role(&self) -> Role {
        self.key.map_or(Role::Node, |_| Role::Server)
    }

    /// The bootstrap token, which the API server authenticates.
    pub(crate) fn bearer(&self) -> String {
        format!("{}.{}", self.id, self.secret)
    }

    fn decode(text: &str) -> Option<Self> {
        let (id, payload) = text.split_once('-').filter(|(id, _)| is_id(id))?;
        let bytes = URL_SAFE_NO_PAD.decode(payload).ok()?;
        let (payload, sum) = bytes.split_last_chunk()?;
        if *sum != checksum(id, payload) {
            return None;
        }
        let (role, rest) = payload.split_first()?;
        let (expires, rest) = rest.split_first_chunk()?;
        let (pin, rest) = rest.split_first_chunk()?;
        let (secret, rest) = rest.split_at_checked(SECRET_LENGTH)?;
        let (key, urls) = match role {
            0 => (None, rest),
            1 => rest
                .split_first_chunk()
                .map(|(key, urls)| (Some(*key), urls))?,
            _ => return None,
        };
        let urls = str::from_utf8(urls).ok()?.split(' ');
        Some(Self {
            id: id.to_owned(),
            secret: str::from_utf8(secret).ok()?.to_owned(),
            expires: match i64::from_be_bytes(*expires) {
                0 => None,
                seconds => Some(Timestamp::from_second(seconds).ok()?),
            },
            pin: Pin(*pin),
            key,
            urls: urls
                .map(|url| server_url(url).ok())
                .collect::<Option<_>>()?,
        })
    }
}

/// The ID in a text that is either an ID or a whole token.
pub(crate) fn id_in(text: &str) -> Option<&str> {
    let id = match text.trim().strip_prefix(PREFIX) {
        Some(rest) => rest.split('-').next()?,
        None => text.trim(),
    };
    is_id(id).then_some(id)
}

/// A text is not the URL of an API server.
#[derive(Debug, thiserror::Error)]
#[error("expected an HTTPS URL, such as https://10.0.0.1:6443")]
pub(crate) struct InvalidUrl;

/// Normalizes the URL of an API server. A bare `host` or `host:port` is completed, with port 6443 by default.
pub(crate) fn server_url(text: &str) -> Result<String, InvalidUrl> {
    let (text, default_port) = match text.contains("://") {
        true => (text.to_owned(), ""),
        false => (format!("https://{text}"), ":6443"),
    };
    let uri: http::Uri = text.parse().map_err(|_| InvalidUrl)?;
    let authority = uri.authority().ok_or(InvalidUrl)?;
    let has_port = authority.port_u16().is_some();
    let is_plain = !authority.as_str().contains('@')
        && (has_port || authority.as_str() == authority.host())
        && uri.query().is_none();
    if uri.scheme_str() != Some("https") || authority.host().is_empty() || !is_plain {
        return Err(InvalidUrl);
    }
    let port = if has_port { "" } else { default_port };
    let path = uri.path().trim_end_matches('/');
    Ok(format!("https://{authority}{port}{path}"))
}

fn is_id(text: &str) -> bool {
    text.len() == ID_LENGTH && text.bytes().all(|byte| ALPHABET.contains(&byte))
}

fn checksum(id: &str, payload: &[u8]) -> [u8; 4] {
    let digest = Sha256::new_with_prefix(id).chain_update(payload).finalize();
    [digest[0], digest[1], digest[2], digest[3]]
}
