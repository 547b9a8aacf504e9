//! The changes that a rule makes to requests and responses.

use http::header::HOST;
use http::request::Parts;
use http::uri::{Authority, PathAndQuery};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, Uri};
use serde::{Deserialize, Serialize};

use crate::plain;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Filters {
    pub(crate) request_headers: HeaderChanges,
    pub(crate) response_headers: HeaderChanges,
    pub(crate) redirect: Option<Redirect>,
    #[serde(with = "plain")]
    pub(crate) host: Option<HeaderValue>,
    pub(crate) path: Option<PathChange>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct HeaderChanges {
    #[serde(with = "plain")]
    pub(crate) set: Vec<(HeaderName, HeaderValue)>,
    #[serde(with = "plain")]
    pub(crate) add: Vec<(HeaderName, HeaderValue)>,
    #[serde(with = "plain")]
    pub(crate) remove: Vec<HeaderName>,
}

/// Both hold a valid path without a query.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum PathChange {
    Full(String),
    Prefix(String),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Redirect {
    #[serde(with = "plain")]
    pub(crate) status: StatusCode,
    pub(crate) is_https: Option<bool>,
    pub(crate) host: Option<String>,
    pub(crate) port: Option<u16>,
    pub(crate) path: Option<PathChange>,
}

impl Filters {
    /// `matched` is the length of the prefix that the request's path has matched.
    pub(crate) fn change_request(
        &self,
        request: &mut Parts,
        matched: usize,
    ) -> Result<(), http::Error> {
        self.request_headers.apply(&mut request.headers);
        if let Some(host) = &self.host {
            request.headers.insert(HOST, host.clone());
        }
        if let Some(change) = &self.path {
            request.uri = change.apply(&request.uri, matched)?.into();
        }
        Ok(())
    }
}

impl HeaderChanges {
    pub(crate) fn apply(&self, headers: &mut HeaderMap) {
        for (name, value) in &self.set {
            headers.insert(name, value.clone());
        }
        for (name, value) in &self.add {
            headers.append(name, value.clone());
        }
        for name in &self.remove {
            headers.remove(name);
        }
    }
}

impl PathChange {
    fn apply(&self, uri: &Uri, matched: usize) -> Result<PathAndQuery, http::Error> {
        let path = match self {
            Self::Full(path) => path.clone(),
            Self::Prefix(prefix) => {
                let rest = uri.path().get(matched..).unwrap_or_default();
                format!("{}{rest}", prefix.trim_end_matches('/'))
            }
        };
        with_query(if path.is_empty() { "/" } else { &path }, uri)
    }
}

/// A path with the query of `uri`.
pub(crate) fn with_query(path: &str, uri: &Uri) -> Result<PathAndQuery, http::Error> {
    Ok(match uri.query() {
        Some(query) => format!("{path}?{query}").try_into()?,
        None => path.try_into()?,
    })
}

impl Redirect {
    /// The `Location` for a request to `host` on a listener with this scheme and port.
    pub(crate) fn location(
        &self,
        uri: &Uri,
        matched: usize,
        host: &str,
        (is_https, port): (bool, u16),
    ) -> Result<HeaderValue, http::Error> {
        let default_port = |is_https| if is_https { 443 } else { 80 };
        let port = self
            .port
            .or(self.is_https.map(default_port))
            .unwrap_or(port);
        let is_https = self.is_https.unwrap_or(is_https);
        let host = self.host.as_deref().unwrap_or(host);
        let authority: Authority = match port == default_port(is_https) {
            true => host.try_into()?,
            false => format!("{host}:{port}").try_into()?,
        };
        let path = match &self.path {
            Some(change) => change.apply(uri, matched)?,
            None => with_query(uri.path(), uri)?,
        };
        let location = Uri::builder().scheme(if is_https { "https" } else { "http" });
        let location = location.authority(authority).path_and_query(path).build()?;
        Ok(location.to_string().try_into()?)
    }
}
