//! Requests and responses of the v2 members API.

use http::{Method, StatusCode};
use serde::Deserialize;
use store::config::url::Error as Invalid;

use super::json::or_default;
use super::{Action, Error, HttpResponse, Url};
use crate::print::json_text::{Object, array, string};

const MEMBERS: &[u8] = b"v2/members";

/// A cluster member, as the v2 API returns it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Member {
    #[serde(deserialize_with = "or_default")]
    pub(crate) id: String,
    /// Empty until it has started.
    #[serde(deserialize_with = "or_default")]
    pub(crate) name: String,
    #[serde(rename = "peerURLs", deserialize_with = "or_default")]
    pub(crate) peer_urls: Vec<String>,
    #[serde(rename = "clientURLs", deserialize_with = "or_default")]
    pub(crate) client_urls: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Members {
    #[serde(deserialize_with = "or_default")]
    members: Vec<Member>,
}

/// The error body of the members API.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ApiError {
    #[serde(deserialize_with = "or_default")]
    pub(super) message: String,
}

/// Builds the request that lists all members.
pub(crate) fn list() -> Action {
    Action::below(Method::GET, &[MEMBERS])
}

/// Decodes the response to [`list`].
pub(crate) fn decode_list(response: &HttpResponse) -> Result<Vec<Member>, Error> {
    response.expect(&[StatusCode::OK])?;
    let members: Members = response.json()?;
    Ok(members.members)
}

/// Gets the leader.
pub(crate) fn leader() -> Action {
    Action::below(Method::GET, &[MEMBERS, b"leader"])
}

/// Decodes the response to [`leader`].
pub(crate) fn decode_leader(response: &HttpResponse) -> Result<Member, Error> {
    response.expect(&[StatusCode::OK])?;
    response.json()
}

/// Adds a member with this peer URL.
pub(crate) fn add(url: &str) -> Result<Action, Error> {
    let body = body(&[url])?;
    Ok(Action::below(Method::POST, &[MEMBERS]).json(Some(body)))
}

/// Decodes the response to [`add`].
pub(crate) fn added(response: &HttpResponse) -> Result<Member, Error> {
    response.expect(&[StatusCode::CREATED, StatusCode::CONFLICT])?;
    match response.status {
        StatusCode::CREATED => response.json(),
        _ => Err(request_failed(response)),
    }
}

/// Updates a member's peer URLs.
pub(crate) fn update(id: &[u8], urls: &[&str]) -> Result<Action, Error> {
    let body = body(urls)?;
    Ok(Action::below(Method::PUT, &[MEMBERS, id]).json(Some(body)))
}

/// Checks the response to [`update`].
pub(crate) fn updated(response: &HttpResponse) -> Result<(), Error> {
    let (done, missing) = (StatusCode::NO_CONTENT, StatusCode::NOT_FOUND);
    response.expect(&[done, missing, StatusCode::CONFLICT])?;
    match response.status {
        StatusCode::NO_CONTENT => Ok(()),
        _ => Err(request_failed(response)),
    }
}

/// Removes a member.
pub(crate) fn remove(id: &[u8]) -> Action {
    Action::below(Method::DELETE, &[MEMBERS, id])
}

/// Checks the response to [`remove`].
pub(crate) fn removed(response: &HttpResponse) -> Result<(), Error> {
    response.expect(&[StatusCode::NO_CONTENT, StatusCode::GONE])
}

pub(super) fn request_failed(response: &HttpResponse) -> Error {
    match response.json::<ApiError>() {
        Ok(rejection) => Error::Other(rejection.message),
        Err(why) => why,
    }
}

/// Validates the URLs and encodes `{"peerURLs":[…]}`.
fn body(urls: &[&str]) -> Result<Vec<u8>, Error> {
    let checked: Result<Vec<String>, _> = urls.iter().map(|url| peer_url(url)).collect();
    let mut checked = checked.map_err(Error::other)?;
    checked.sort_unstable();
    let mut body: Vec<u8> = Vec::new();
    let mut write = || {
        let mut object = Object::begin(&mut body)?;
        let list = object.key("peerURLs")?;
        array(list, &checked, |out, url| string(out, url))?;
        object.end()
    };
    write().map_err(Error::other)?;
    Ok(body)
}

/// Validates a peer URL: one of four schemes, a host and port, and no path.
fn peer_url(text: &str) -> Result<String, Invalid> {
    let text = text.trim();
    let url = Url::parse(text)?;
    if !matches!(url.scheme.as_str(), "http" | "https" | "unix" | "unixs") {
        return Err(Invalid::Scheme(text.to_owned()));
    }
    if gocompat::net::split_host_port(&url.host).is_none() {
        return Err(Invalid::Address(text.to_owned()));
    }
    if !url.path.is_empty() {
        return Err(Invalid::Path(text.to_owned()));
    }
    Ok(url.to_string())
}
