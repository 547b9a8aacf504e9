//! Image references, with the grammar and the error messages of Docker, containerd and Kubernetes.
//!
//! ```text
//! [host[:port]/]path[:tag][@algorithm:hex]
//! ```
//!
//! `oci_spec::distribution::Reference` is not used: it rejects IPv6 registries (`[::1]:5000/a`), reads `Registry/a` as a
//! Docker Hub repository, and does not have these messages, which appear in pod events.

/// The registry of a reference that names none.
pub const DOCKER_HUB: &str = "docker.io";
/// The longest [`Name::repository`].
const MAX_LENGTH: usize = 255;

/// The parts of a reference, as it is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Name<'a> {
    /// The registry, or [`DOCKER_HUB`].
    pub host: &'a str,
    /// The repository within the registry.
    pub path: &'a str,
    /// What follows the `:`.
    pub tag: Option<&'a str>,
    /// What follows the `@`.
    pub digest: Option<&'a str>,
}

/// Why a text is no image reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    /// It does not follow the grammar.
    #[error("invalid reference format")]
    Format,
    /// It could be taken for an image's ID.
    #[error(
        "invalid repository name, cannot specify 64-byte hexadecimal strings: invalid reference format"
    )]
    Id,
    /// Its path has a capital letter.
    #[error("invalid reference format: repository name must be lowercase")]
    UpperCase,
    /// Its repository is too long.
    #[error("repository name must not be more than {MAX_LENGTH} characters")]
    TooLong,
}

impl<'a> Name<'a> {
    /// Splits a reference without validating it.
    #[must_use]
    pub fn split(text: &'a str) -> Self {
        let (rest, digest) = match text.split_once('@') {
            Some((rest, digest)) => (rest, Some(digest)),
            None => (text, None),
        };
        // A colon before the last slash belongs to the host's port.
        let (name, tag) = match rest.rsplit_once(':') {
            Some((name, tag)) if !tag.contains('/') => (name, Some(tag)),
            _ => (rest, None),
        };
        let parts = name.split_once('/').filter(|(host, _)| is_host(host));
        let (host, path) = parts.unwrap_or((DOCKER_HUB, name));
        Self {
            host,
            path,
            tag,
            digest,
        }
    }

    /// Splits and validates a reference. The digest may have any algorithm.
    ///
    /// # Errors
    ///
    /// The first rule that it breaks.
    pub fn parse(text: &'a str) -> Result<Self, Invalid> {
        if text.len() == 64
            && text
                .bytes()
                .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
        {
            return Err(Invalid::Id);
        }
        let name = Self::split(text);
        if !name.tag.is_none_or(is_tag) || !name.digest.is_none_or(is_digest) {
            return Err(Invalid::Format);
        }
        if name.path.bytes().any(|byte| byte.is_ascii_uppercase()) {
            return Err(Invalid::UpperCase);
        }
        if !name.path.split('/').all(is_component) || !is_authority(name.host) {
            return Err(Invalid::Format);
        }
        if name.repository().len() > MAX_LENGTH {
            return Err(Invalid::TooLong);
        }
        Ok(name)
    }

    /// The host and the full path, such as `docker.io/library/nginx`.
    #[must_use]
    pub fn repository(self) -> String {
        let Self { host, path, .. } = self;
        match host {
            DOCKER_HUB if !path.contains('/') => format!("{host}/library/{path}"),
            _ => format!("{host}/{path}"),
        }
    }
}

fn is_digest(digest: &str) -> bool {
    digest.split_once(':').is_some_and(|(algorithm, hex)| {
        !algorithm.is_empty() && hex.len() >= 32 && hex.bytes().all(|byte| byte.is_ascii_hexdigit())
    })
}

/// Whether a name's first component is a registry rather than part of the repository.
fn is_host(part: &str) -> bool {
    part == "localhost"
        || part.contains(['.', ':'])
        || part.bytes().any(|byte| byte.is_ascii_uppercase())
}

/// A hostname or IP address, with an optional port.
fn is_authority(host: &str) -> bool {
    let (name, port) = match host.rsplit_once(':') {
        Some((name, port)) if !port.contains(']') => (name, Some(port)),
        _ => (host, None),
    };
    let port = port.is_none_or(|port| port.parse::<u16>().is_ok());
    let ipv6 = name
        .strip_prefix('[')
        .and_then(|name| name.strip_suffix(']'))
        .is_some_and(|name| name.parse::<std::net::Ipv6Addr>().is_ok());
    let named = name.split('.').all(|label| {
        !label.is_empty()
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    });
    port && (ipv6 || named)
}

/// 1 to 128 word characters, dots and hyphens, none of the latter two in front.
fn is_tag(tag: &str) -> bool {
    (1..=128).contains(&tag.len())
        && !tag.starts_with(['.', '-'])
        && tag
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-'))
}

/// Letters and digits, with single dots, one or two underscores, or any number of hyphens between them.
fn is_component(component: &str) -> bool {
    let alphanumeric = |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let bytes = component.as_bytes();
    if !bytes.first().is_some_and(alphanumeric) || !bytes.last().is_some_and(alphanumeric) {
        return false;
    }
    bytes
        .split(alphanumeric)
        .filter(|between| !between.is_empty())
        .all(|between| {
            matches!(between, b"." | b"_" | b"__") || between.iter().all(|byte| *byte == b'-')
        })
}

#[cfg(test)]
mod tests {
    use super::{Invalid, Name};

    #[test]
    fn the_repository_has_a_registry_and_no_version() {
        let pinned = format!("quay.io/x/y:1@sha512:{}", "a".repeat(128));
        for (text, expected) in [
            ("nginx:1.27", "docker.io/library/nginx"),
            ("library/nginx", "docker.io/library/nginx"),
            ("localhost/x", "localhost/x"),
            ("127.0.0.1:5000/x", "127.0.0.1:5000/x"),
            ("Registry/x", "Registry/x"),
            (pinned.as_str(), "quay.io/x/y"),
        ] {
            assert_eq!(Name::parse(text).unwrap().repository(), expected);
        }
    }

    #[test]
    fn invalid_names_are_rejected() {
        for text in ["", "nginx:", "a b", "-x", "a//b", "a:b c", "a@sha256:1"] {
            assert_eq!(Name::parse(text), Err(Invalid::Format), "{text:?}");
        }
        assert_eq!(Name::parse("foo/Bar"), Err(Invalid::UpperCase));
    }
}
