//! The URLs of Kubernetes' CEL library, whose Go is strict about hosts.

use std::collections::BTreeMap;

use gocompat::url::{self, Error, Form, Problem, has_only, unescape, unescape_query};

use super::ip;

/// Besides letters and digits, what may stand before the `@`.
const USER: &[u8] = b"-._:~!$&'()*+,;=%@";
/// What an already encoded path may contain besides [`url::PATH`].
const ENCODED_PATH: &[u8] = b"!'()*[]%";

/// A URL, equal to those that print the same.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Url {
    pub(crate) scheme: String,
    /// With the port.
    pub(crate) host: String,
    pub(crate) escaped_path: String,
    opaque: String,
    user: Option<String>,
    query: Option<String>,
    fragment: String,
}

impl Url {
    /// An absolute URL or path, which may have a fragment.
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        Self::parse_request(text)?;
        let (before, fragment) = text.split_once('#').unwrap_or((text, ""));
        let url = Self::read(before, Form::Reference).map_err(|problem| problem.of(before))?;
        unescape(fragment.as_bytes()).map_err(|problem| problem.of(text))?;
        Ok(Self {
            fragment: fragment.to_owned(),
            ..url
        })
    }

    /// The target of an HTTP request, in which `#` has no special meaning.
    pub(crate) fn parse_request(text: &str) -> Result<Self, Error> {
        Self::read(text, Form::Request).map_err(|problem| problem.of(text))
    }

    /// The host without brackets, and the port.
    pub(crate) fn hostname_and_port(&self) -> (&str, &str) {
        url::hostname_and_port(&self.host)
    }

    /// The query parameters. Malformed ones are skipped.
    pub(crate) fn query(&self) -> BTreeMap<String, Vec<String>> {
        let mut parameters = BTreeMap::<String, Vec<String>>::new();
        let read = |text: &str| unescape_query(text.as_bytes()).map(lossy);
        for pair in self.query.iter().flat_map(|query| query.split('&')) {
            let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
            if !pair.is_empty()
                && !pair.contains(';')
                && let (Ok(key), Ok(value)) = (read(key), read(value))
            {
                parameters.entry(key).or_default().push(value);
            }
        }
        parameters
    }

    fn read(text: &str, form: Form) -> Result<Self, Problem> {
        let parts = url::split(text, form)?;
        let mut url = Self {
            scheme: parts.scheme.to_ascii_lowercase(),
            query: parts.query.map(str::to_owned),
            ..Self::default()
        };
        if parts.is_opaque {
            parts.path.clone_into(&mut url.opaque);
            return Ok(url);
        }
        check_host(parts.host, matches!(&*url.scheme, "http" | "https"))?;
        url.host = decode(parts.host)?;
        url.user = parts.user.map(user).transpose()?;
        url.escaped_path = escaped_path(parts.path)?;
        Ok(url)
    }
}

fn check_host(host: &str, single_port: bool) -> Result<(), Problem> {
    match host.rfind('[') {
        None => {
            let colon = match single_port {
                true => host.find(':'),
                false => host.rfind(':'),
            };
            url::check_port(&host[colon.unwrap_or(host.len())..])?;
            url::check_host_characters(host)
        }
        Some(0) => {
            let (literal, port) = host[1..].rsplit_once(']').ok_or(Problem::MissingBracket)?;
            url::check_port(port)?;
            url::check_host_characters(literal)?;
            match ip::parse_address(&decode(literal)?) {
                Ok((address, _)) if address.is_ipv6() => Ok(()),
                Ok(_) => Err(Problem::Brackets),
                Err(problem) => Err(Problem::Address(problem.to_string())),
            }
        }
        Some(_) => Err(Problem::Brackets),
    }
}

fn user(text: &str) -> Result<String, Problem> {
    if !has_only(text, USER) {
        return Err(Problem::User);
    }
    // The name and the password are decoded apart, which shows in the message for `a%:b`.
    let parts: Result<Vec<String>, Problem> = text.splitn(2, ':').map(decode).collect();
    Ok(parts?.join(":"))
}

/// The path as written if that is a valid encoding, and re-encoded otherwise.
fn escaped_path(path: &str) -> Result<String, Problem> {
    let bytes = unescape(path.as_bytes())?;
    Ok(match has_only(path, &[url::PATH, ENCODED_PATH].concat()) {
        true => path.to_owned(),
        false => url::escape_path(&bytes),
    })
}

fn decode(text: &str) -> Result<String, Problem> {
    unescape(text.as_bytes()).map(lossy)
}

fn lossy(bytes: Vec<u8>) -> String {
    String::from_utf8_lossy(&bytes).into_owned()
}
