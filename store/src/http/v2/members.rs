//! Handlers of `/v2/members` and `/v2/machines`: the v2 membership API.

use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use serde::{Deserialize, Serialize};
use tonic::{Code, Status};

use super::auth::may_access_members;
use super::{ApiError, JSON, V2Api, allowed, body, content_type, object};
use crate::cluster::Member;
use crate::config::Url;
use crate::http::response::plain;

/// A member in the v2 API's JSON format.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct MemberJson {
    id: String,
    name: String,
    #[serde(rename = "peerURLs")]
    peer_urls: Vec<String>,
    #[serde(rename = "clientURLs")]
    client_urls: Vec<String>,
}

impl From<&Member> for MemberJson {
    fn from(member: &Member) -> Self {
        Self {
            id: format!("{:x}", member.id),
            name: member.name.clone(),
            peer_urls: member.peer_urls.clone(),
            client_urls: member.client_urls.clone(),
        }
    }
}

#[derive(Serialize)]
struct All {
    members: Vec<MemberJson>,
}

/// A member's peer URLs.
#[derive(Deserialize)]
struct Urls {
    #[serde(rename = "peerURLs", default)]
    peer_urls: Option<Vec<String>>,
}

/// Lists the client URLs of all members.
pub(super) fn machines(api: &V2Api, request: &Request) -> Response {
    if let Err(response) = allowed(request, "GET,HEAD") {
        return *response;
    }
    let state = api.member.state.read();
    let members = &state.members;
    let mut urls: Vec<&str> = members
        .iter()
        .flat_map(|member| member.client_urls.iter().map(String::as_str))
        .collect();
    urls.sort_unstable();
    let text = urls.join(", ");
    super::typed(StatusCode::OK, "text/plain; charset=utf-8", text)
}

/// Handles a request for all members, or for the one that the rest of the path names.
pub(super) async fn handle(api: &V2Api, rest: &str, request: Request) -> Response {
    if let Err(response) = allowed(&request, "GET,POST,DELETE,PUT") {
        return *response;
    }
    let (parts, content) = request.into_parts();
    if !may_access_members(api, &parts).await {
        return ApiError::no_access().into_response();
    }
    let handle = execute(api, rest, &parts, content).await;
    api.add_cluster_id(handle.unwrap_or_else(|api_error| api_error.into_response()))
}

async fn execute(
    api: &V2Api,
    rest: &str,
    parts: &Parts,
    content: Body,
) -> Result<Response, ApiError> {
    match parts.method.as_str() {
        "GET" => show(api, rest),
        "POST" => add(api, &urls(parts, body(content).await)?).await,
        _ if rest.is_empty() => Ok(plain(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed")),
        "DELETE" => remove(api, rest).await,
        _ => {
            let id = id(rest)?;
            update(api, id, &urls(parts, body(content).await)?).await
        }
    }
}

fn show(api: &V2Api, rest: &str) -> Result<Response, ApiError> {
    let state = api.member.state.read();
    let members = &state.members;
    match rest {
        "" => {
            let members = members.iter().map(MemberJson::from).collect();
            Ok(object(StatusCode::OK, &All { members }))
        }
        "leader" => {
            let leader = members.get(api.member.raft.link().leader());
            let leader = leader
                .ok_or_else(|| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "During election"))?;
            Ok(object(StatusCode::OK, &MemberJson::from(leader)))
        }
        _ => Err(ApiError::new(StatusCode::NOT_FOUND, "Not found")),
    }
}

async fn add(api: &V2Api, urls: &[String]) -> Result<Response, ApiError> {
    let added = api.member.add_member(urls, false).await;
    let (id, members) = added.map_err(|status| rejected(&status, ""))?;
    let added = members.into_iter().find(|member| member.id == id);
    let added = added.map(Member::from).unwrap_or_default();
    Ok(object(StatusCode::CREATED, &MemberJson::from(&added)))
}

async fn remove(api: &V2Api, rest: &str) -> Result<Response, ApiError> {
    let id = id(rest)?;
    let name = format!("{id:x}");
    if api.member.state.read().members.is_removed(id) {
        let text = format!("Member permanently removed: {name}");
        return Err(ApiError::new(StatusCode::GONE, text));
    }
    let removed = api.member.remove_member(id).await;
    removed.map_err(|status| rejected(&status, &name))?;
    Ok(done())
}

async fn update(api: &V2Api, id: u64, urls: &[String]) -> Result<Response, ApiError> {
    let updated = api.member.update_member(id, urls).await;
    updated.map_err(|status| rejected(&status, &format!("{id:x}")))?;
    Ok(done())
}

fn done() -> Response {
    let mut response = Response::default();
    *response.status_mut() = StatusCode::NO_CONTENT;
    response
}

/// Converts the error of a v3 membership call into a v2 API error.
fn rejected(status: &Status, id: &str) -> ApiError {
    match status.code() {
        Code::NotFound => ApiError::new(StatusCode::NOT_FOUND, format!("No such member: {id}")),
        Code::FailedPrecondition if status.message().contains("Peer URLs already exists") => {
            ApiError::new(StatusCode::CONFLICT, "membership: peerURL exists")
        }
        Code::FailedPrecondition if status.message().contains("member ID already exist") => {
            ApiError::new(StatusCode::CONFLICT, "membership: ID exists")
        }
        _ => ApiError::internal(&status.message()),
    }
}

fn id(text: &str) -> Result<u64, ApiError> {
    let digits = text.bytes().all(|digit| digit.is_ascii_hexdigit());
    let id = u64::from_str_radix(text, 16).ok().filter(|_| digits);
    id.ok_or_else(|| ApiError::new(StatusCode::NOT_FOUND, format!("No such member: {text}")))
}

fn urls(parts: &Parts, content: Result<Vec<u8>, axum::Error>) -> Result<Vec<String>, ApiError> {
    let bad = |why: String| ApiError::new(StatusCode::BAD_REQUEST, why);
    let kind = content_type(&parts.headers);
    if kind != JSON {
        let text = format!("Bad Content-Type {kind}, accept application/json");
        return Err(ApiError::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, text));
    }
    let content = content.map_err(|error| bad(error.to_string()))?;
    let given: Urls = serde_json::from_slice(&content).map_err(|error| bad(error.to_string()))?;
    let urls = given.peer_urls.unwrap_or_default();
    if urls.is_empty() {
        return Err(bad("no valid URLs given".to_owned()));
    }
    let urls = urls.iter().map(|url| Url::parse(url));
    let urls: Result<Vec<Url>, _> = urls.collect();
    let urls = urls.map_err(|error| bad(error.to_string()))?;
    Ok(urls.iter().map(ToString::to_string).collect())
}
