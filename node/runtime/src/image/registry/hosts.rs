//! Registry endpoints and mirrors: a registry's own address, or those in containerd's `certs.d/<host>/hosts.toml`.
//!
//! ```toml
//! server = "https://registry.k8s.io"          # tried last
//!
//! [host."https://mirror.example:5000"]         # tried first, in file order
//!   capabilities = ["pull", "resolve"]
//!   ca = "mirror.pem"                          # or several; beside this file, if not absolute
//!   client = [["me.cert", "me.key"]]           # or files that each hold certificate and key
//!   skip_verify = false
//!   override_path = false                      # true: the URL is the API root; false: /v2 is appended
//!   [host."https://mirror.example:5000".header]
//!     x-name = "value"                         # or several
//! ```
//!
//! A directory without a `hosts.toml` has Docker's layout: each `*.crt` is a CA, and each `*.cert` a client certificate
//! whose key is in the `*.key` of the same name.

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use toml::{Table, Value};

use crate::image::Error;

/// One endpoint, possibly a mirror, that serves a registry's images.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Endpoint {
    /// The API root: `https://host:port/v2`.
    pub(super) url: String,
    /// The URL's host.
    pub(super) host: String,
    /// Whether it mirrors another registry, whose name requests must include.
    pub(super) mirror: bool,
    /// CA files that are trusted in addition to the system roots.
    pub(super) authorities: Vec<PathBuf>,
    /// The files of client certificates and their keys, which may be the same file.
    pub(super) identities: Vec<(PathBuf, PathBuf)>,
    /// Whether those files are on a local node's host.
    pub(super) has_files_on_host: bool,
    pub(super) skip_verify: bool,
    /// The `resolve` capability: whether it is trusted to resolve tags to digests.
    pub(super) resolves: bool,
    /// The `pull` capability: whether it serves content by digest.
    pub(super) pulls: bool,
    /// Extra headers for every request.
    pub(super) headers: Vec<(String, String)>,
}

impl Endpoint {
    fn new(scheme: &str, host: &str) -> Self {
        Self {
            url: format!("{scheme}://{host}/v2"),
            host: host.to_owned(),
            resolves: true,
            pulls: true,
            ..Self::default()
        }
    }
}

/// Reads a registry's configuration, and returns its endpoints in the order to try.
pub(super) fn endpoints(configured: Option<&Path>, host: &str) -> Result<Vec<Endpoint>, Error> {
    let Some(root) = configured else {
        return Ok(own(host));
    };
    // Not every file system allows a colon in a directory name.
    let escaped = host
        .rsplit_once(':')
        .map(|(name, port)| format!("{name}_{port}_"));
    let names = [Some(host.to_owned()), escaped, Some("_default".to_owned())];
    for name in names.into_iter().flatten() {
        let directory = root.join(name);
        let path = directory.join("hosts.toml");
        let failed = |cause: &dyn std::error::Error| {
            Error::Unusable(format!("failed to read {}: {cause}", path.display()))
        };
        match std::fs::read_to_string(&path) {
            Ok(text) => return read(&text, &directory, host).map_err(|error| failed(&error)),
            Err(error) if path.exists() => return Err(failed(&error)),
            Err(_) => {}
        }
        if let Some(endpoints) = from_certificates(&directory, host) {
            return Ok(endpoints);
        }
    }
    Ok(own(host))
}

/// The endpoint for a URL in containerd's `registry.mirrors`, where a path is the API's root.
pub(super) fn mirror(url: &str, host: &str) -> Result<Option<Endpoint>, Error> {
    let address = url.split_once("://").map_or(url, |(_, rest)| rest);
    let has_path = address.trim_end_matches('/').contains('/');
    let options = Table::from_iter([("override_path".to_owned(), Value::Boolean(has_path))]);
    endpoint(url, &options, Path::new("/"), host)
}

/// The sorted entries of a directory; none if it cannot be read.
pub(super) fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

/// Parses `client`: a file, or a list of files and of `[certificate, key]` pairs. `None` if it is neither.
pub(super) fn client_pairs(value: &Value) -> Option<Vec<(&str, &str)>> {
    let items = value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice);
    let pairs = items
        .iter()
        .map(|item| match item.as_array().map(Vec::as_slice) {
            None => item.as_str().map(|both| (both, both)),
            Some([both]) => both.as_str().map(|both| (both, both)),
            Some([cert, key]) if key.as_str() == Some("") => cert.as_str().map(|both| (both, both)),
            Some([cert, key]) => cert.as_str().zip(key.as_str()),
            Some(_) => None,
        });
    pairs.collect()
}

/// The endpoints of a registry whose directory holds only certificates. `None` if it holds none.
fn from_certificates(directory: &Path, host: &str) -> Option<Vec<Endpoint>> {
    let files = |extension: &str| {
        let mut files = entries(directory);
        files.retain(|file| file.extension().is_some_and(|it| it == extension) && file.is_file());
        files
    };
    let with_key = |cert: PathBuf| match cert.with_extension("key") {
        key if key.exists() => (cert, key),
        _ => (cert.clone(), cert),
    };
    let authorities = files("crt");
    let identities: Vec<_> = files("cert").into_iter().map(with_key).collect();
    if authorities.is_empty() && identities.is_empty() {
        return None;
    }
    // With certificates, HTTPS comes first on loopback too.
    let endpoints = own(host).into_iter().rev().map(|endpoint| Endpoint {
        authorities: authorities.clone(),
        identities: identities.clone(),
        ..endpoint
    });
    Some(endpoints.collect())
}

/// The endpoints of a registry without configuration. One on loopback rarely has a certificate.
pub(super) fn own(host: &str) -> Vec<Endpoint> {
    if host == "docker.io" {
        return vec![Endpoint::new("https", "registry-1.docker.io")];
    }
    if is_loopback(host) {
        return vec![Endpoint::new("http", host), Endpoint::new("https", host)];
    }
    vec![Endpoint::new("https", host)]
}

fn is_loopback(host: &str) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if !port.contains(']') => name,
        _ => host,
    };
    let address = name.trim_start_matches('[').trim_end_matches(']');
    name == "localhost" || address.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

fn read(text: &str, directory: &Path, host: &str) -> Result<Vec<Endpoint>, Error> {
    let file: Table = text.parse().map_err(|error| syntax_error(text, &error))?;
    let mut endpoints = Vec::new();
    if let Some(hosts) = file.get("host").and_then(Value::as_table) {
        for (url, options) in hosts {
            let options = options.as_table().cloned().unwrap_or_default();
            endpoints.extend(endpoint(url, &options, directory, host)?);
        }
    }
    match file.get("server").and_then(Value::as_str) {
        Some(server) => endpoints.extend(endpoint(server, &file, directory, host)?),
        None => {
            for own in own(host) {
                endpoints.extend(endpoint(&own.url, &file, directory, host)?);
            }
        }
    }
    Ok(endpoints)
}

/// Describes an error without quoting its line, which may hold a password. The text reaches pods' Events.
fn syntax_error(text: &str, error: &toml::de::Error) -> Error {
    let offset = error.span().map_or(0, |span| span.start);
    let breaks = text.bytes().take(offset).filter(|byte| *byte == b'\n');
    let (line, cause) = (breaks.count() + 1, error.message());
    Error::Unusable(format!("TOML parse error at line {line}: {cause}"))
}

/// Builds an endpoint from its URL and options; `None` if it can neither pull nor resolve.
fn endpoint(
    url: &str,
    options: &Table,
    directory: &Path,
    host: &str,
) -> Result<Option<Endpoint>, Error> {
    let (scheme, rest) = url.split_once("://").unwrap_or(("https", url));
    let (server, path) = rest.split_once('/').unwrap_or((rest, ""));
    if !matches!(scheme, "http" | "https") || server.is_empty() {
        let without_login = rest.rsplit('@').next().unwrap_or_default();
        let text = format!("invalid registry URL \"{scheme}://{without_login}\"");
        return Err(Error::Unusable(text));
    }
    let flag = |name| {
        options
            .get(name)
            .and_then(Value::as_bool)
            .unwrap_or_default()
    };
    let strings = |name| match options.get(name) {
        Some(Value::String(one)) => vec![one.as_str()],
        Some(Value::Array(several)) => several.iter().filter_map(Value::as_str).collect(),
        _ => Vec::new(),
    };
    let capabilities = strings("capabilities");
    let can = |name| {
        capabilities.is_empty() || capabilities.iter().any(|it| it.eq_ignore_ascii_case(name))
    };
    if !can("pull") && !can("resolve") {
        return Ok(None);
    }
    let server = match server {
        "docker.io" | "index.docker.io" => "registry-1.docker.io",
        other => other,
    };
    let mut url = format!("{scheme}://{server}/{}", path.trim_matches('/'));
    url.truncate(url.trim_end_matches('/').len());
    if !flag("override_path") && !url.ends_with("/v2") {
        url.push_str("/v2");
    }
    let headers = options.get("header").and_then(Value::as_table);
    let headers = headers.into_iter().flatten().flat_map(|(name, values)| {
        let values = match values {
            Value::Array(several) => several.as_slice(),
            one => std::slice::from_ref(one),
        };
        let values = values.iter().filter_map(Value::as_str);
        values.map(|value| (name.clone(), value.to_owned()))
    });
    let pairs = options.get("client").and_then(client_pairs);
    let identities = pairs.into_iter().flatten();
    let identities = identities.map(|(cert, key)| (directory.join(cert), directory.join(key)));
    Ok(Some(Endpoint {
        url,
        host: server.to_owned(),
        mirror: server != host && !(host == "docker.io" && server == "registry-1.docker.io"),
        authorities: strings("ca")
            .into_iter()
            .map(|path| directory.join(path))
            .collect(),
        identities: identities.collect(),
        has_files_on_host: false,
        skip_verify: flag("skip_verify"),
        resolves: can("resolve"),
        pulls: can("pull"),
        headers: headers.collect(),
    }))
}
