//! The registry credential keyring, built from a pod's `imagePullSecrets`.
//!
//! Source of the rules: Kubernetes, `pkg/credentialprovider`.

#[cfg(test)]
mod tests;

use api::image::Name;
use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use gocompat::json::{Document, Value};
use k8s_openapi::api::core::v1::Secret;
use proto::cri::AuthConfig;

const CONFIG_KEY: &str = ".dockerconfigjson";
/// The older format: the content of `auths` alone.
const LEGACY_KEY: &str = ".dockercfg";
const LENIENT_BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// The credentials that match one image.
pub(super) struct Keyring<'a> {
    image: &'a str,
    /// With their normalized keys.
    logins: Vec<(String, AuthConfig)>,
}

/// Why credentials cannot be read. No variant may contain a secret.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("it has neither the key {CONFIG_KEY} nor {LEGACY_KEY}")]
    NoKey,
    #[error("{0}: {1}")]
    InKey(&'static str, Box<Error>),
    #[error(transparent)]
    Json(#[from] gocompat::json::Error),
    #[error("auths[{0:?}] has no auth, username or identitytoken")]
    NoLogin(String),
}

/// The credentials that match an image, most specific first. [`check`] reports those that cannot be read.
pub(super) fn find(image: &str, secrets: &[&Secret]) -> Vec<AuthConfig> {
    let mut keyring = Keyring::new(image);
    for secret in secrets {
        let _ = keyring.add_secret(secret);
    }
    keyring.into_auths()
}

/// Fails if a pull secret, or one of its entries for this image, cannot be read.
pub(super) fn check(image: &str, secret: &Secret) -> Result<(), Error> {
    Keyring::new(image).add_secret(secret)
}

impl<'a> Keyring<'a> {
    pub(super) fn new(image: &'a str) -> Self {
        let logins = Vec::new();
        Self { image, logins }
    }

    /// Adds the matching entries of a Docker configuration's `auths`. It reads them all, and returns the first error.
    pub(super) fn add(&mut self, auths: &Value<'_>) -> Result<(), Error> {
        let mut result = Ok(());
        for (key, entry) in auths.entries()? {
            let location = normalize_registry(&key);
            if matches_image(&location, self.image) {
                // The key as it was written may hold a password.
                let entry = entry.with_path(format!("auths[{location:?}]"));
                result = result.and(self.add_entry(&location, &entry));
            }
        }
        result
    }

    /// The credentials in descending order of their keys, which puts longer paths first and wildcards last.
    pub(super) fn into_auths(mut self) -> Vec<AuthConfig> {
        self.logins.sort_by(|left, right| right.0.cmp(&left.0));
        self.logins.dedup_by(|left, right| left.1 == right.1);
        self.logins.into_iter().map(|(_, auth)| auth).collect()
    }

    fn add_secret(&mut self, secret: &Secret) -> Result<(), Error> {
        for key in [CONFIG_KEY, LEGACY_KEY] {
            let data = secret.data.as_ref().and_then(|data| data.get(key));
            if let Some(data) = data.filter(|data| !data.0.is_empty()) {
                let added = self.add_data(key, &data.0);
                return added.map_err(|error| Error::InKey(key, Box::new(error)));
            }
        }
        Err(Error::NoKey)
    }

    fn add_data(&mut self, key: &str, data: &[u8]) -> Result<(), Error> {
        let document = Document::parse(data)?;
        if key == LEGACY_KEY {
            return self.add(&document.root());
        }
        let auths = document.root().object()?.field("auths");
        if auths.is_null() {
            return Err(auths.must_be("set").into());
        }
        self.add(&auths)
    }

    /// Adds the login in `auth`, and then the one in `username` and `password`.
    fn add_entry(&mut self, location: &str, entry: &Value<'_>) -> Result<(), Error> {
        let entry = entry.object()?;
        let token = entry.field("identitytoken").string();
        let encoded = decode_auth(&entry.field("auth"));
        let username = entry.field("username").string();
        let plain = username.and_then(|name| Ok((name, entry.field("password").string()?)));
        let mut is_found = false;
        for (username, password) in encoded.iter().flatten().chain(&plain) {
            if is_found && password.is_empty() {
                break;
            }
            if let Some(auth) = login(username, password, token.as_deref().unwrap_or_default()) {
                self.logins.push((location.to_owned(), auth));
                is_found = true;
            }
        }
        encoded.and(plain).and(token)?;
        if !is_found {
            return Err(Error::NoLogin(location.to_owned()));
        }
        Ok(())
    }
}

/// Reduces a registry key to `HOST[:PORT][/PATH]`: `https://index.docker.io/v1/` becomes `docker.io`.
pub(super) fn normalize_registry(key: &str) -> String {
    let key = key.strip_prefix("https://").unwrap_or(key);
    let key = key.strip_prefix("http://").unwrap_or(key);
    let key = key.split(['?', '#']).next().unwrap_or(key);
    let (authority, mut path) = key.split_at(key.find('/').unwrap_or(key.len()));
    let host = match authority.rsplit('@').next().unwrap_or(authority) {
        "index.docker.io" => "docker.io",
        host => host,
    };
    // The API's version is not part of an image's name.
    let trimmed = path.trim_end_matches('/');
    if path.starts_with("/v1/") || path.starts_with("/v2/") {
        path = &path["/v2".len()..];
    } else if let Some(prefix) = trimmed.strip_suffix("/v1").or(trimmed.strip_suffix("/v2")) {
        path = prefix;
    }
    if path.trim_matches('/').is_empty() {
        return host.to_owned();
    }
    format!("{host}{path}")
}

/// Whether an image matches `HOST[:PORT][/PATH]`. A `*` stands for any part of one label of the host.
pub(super) fn matches_image(location: &str, image: &str) -> bool {
    let name = Name::split(image);
    let host = name.host;
    let (wanted, path) = location.split_once('/').unwrap_or((location, ""));
    let same_host = {
        let host = normalize_registry(host);
        let [wanted, host] = [wanted, &host].map(|it| it.rsplit_once(':').unwrap_or((it, "")));
        let (mut left, mut right) = (wanted.0.split('.'), host.0.split('.'));
        loop {
            match (left.next(), right.next()) {
                (None, None) => break wanted.1 == host.1,
                (Some(left), Some(right)) if label_matches(left, right) => {}
                _ => break false,
            }
        }
    };
    let as_written = image.strip_prefix(host).unwrap_or(image);
    let qualified = format!("{}/", name.repository());
    let has_path = |own: &str| own.trim_start_matches('/').starts_with(path);
    same_host && (has_path(as_written) || has_path(&qualified[host.len()..]))
}

fn label_matches(pattern: &str, label: &str) -> bool {
    let mut parts = pattern.split('*');
    let (Some(first), Some(last)) = (parts.next(), parts.next_back()) else {
        return pattern == label;
    };
    let middle = label
        .strip_prefix(first)
        .and_then(|it| it.strip_suffix(last));
    middle.is_some_and(|middle| {
        parts
            .try_fold(middle, |rest, part| Some(rest.split_once(part)?.1))
            .is_some()
    })
}

/// Decodes `auth` into a user name and a password; `None` if it is empty.
fn decode_auth(field: &Value<'_>) -> Result<Option<(String, String)>, gocompat::json::Error> {
    // base64(1) wraps long lines.
    let encoded = field.string()?.replace(['\r', '\n'], "");
    if encoded.is_empty() {
        return Ok(None);
    }
    let invalid = || field.must_be("the base64 of USER:PASSWORD");
    let decoded = LENIENT_BASE64.decode(encoded).map_err(|_| invalid())?;
    let decoded = String::from_utf8(decoded).map_err(|_| invalid())?;
    let (username, password) = decoded.split_once(':').ok_or_else(invalid)?;
    let password = password.trim_end_matches('\0');
    Ok(Some((username.to_owned(), password.to_owned())))
}

fn login(mut username: &str, password: &str, identity_token: &str) -> Option<AuthConfig> {
    // `docker login` stores a token with a placeholder name, which runtimes would try as a password login.
    if !identity_token.is_empty() && password.is_empty() {
        username = "";
    }
    let is_any = !username.is_empty() || !identity_token.is_empty();
    is_any.then(|| AuthConfig {
        username: username.to_owned(),
        password: password.to_owned(),
        identity_token: identity_token.to_owned(),
        ..AuthConfig::default()
    })
}
