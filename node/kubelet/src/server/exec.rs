//! The `/exec` and `/attach` endpoints.

use http::request::Parts;
use proto::cri::{AttachRequest, ExecRequest};
use streams::server::{Wanted, is_upgrade, is_websocket, subprotocols};

use super::container::{has_terminal, running};
use super::reply::{Reply, Response};
use super::route::Target;
use super::{Server, stream};

/// The WebSocket protocol that can close a single stream. Runtimes do not support it.
const PROTOCOL_V5: &str = "v5.channel.k8s.io";

/// Parses the stream options of a query.
fn stream_options(query: &str) -> Result<Wanted, Reply> {
    let is_set = |name: &str| first(query, name).as_deref() == Some("1");
    let tty = is_set("tty");
    let wanted = Wanted {
        stdin: is_set("input"),
        stdout: is_set("output"),
        // A TTY merges stderr into stdout.
        stderr: is_set("error") && !tty,
        tty,
    };
    match wanted {
        Wanted {
            stdin: false,
            stdout: false,
            stderr: false,
            ..
        } => Err(Reply::bad(
            "you must specify at least 1 of stdin, stdout, stderr",
        )),
        wanted => Ok(wanted),
    }
}

/// All values of a query parameter.
pub(super) fn all(query: &str, name: &str) -> Vec<String> {
    let pairs = form_urlencoded::parse(query.as_bytes());
    let pairs = pairs.filter(|(known, _)| known == name);
    pairs.map(|(_, value)| value.into_owned()).collect()
}

/// The first value of a query parameter.
pub(super) fn first(query: &str, name: &str) -> Option<String> {
    let mut pairs = form_urlencoded::parse(query.as_bytes());
    let found = pairs.find(|(known, _)| known == name);
    found.map(|(_, value)| value.into_owned())
}

/// Handles `/exec`: runs a command in a container.
pub(super) async fn exec(
    server: &Server,
    target: &Target,
    parts: &mut Parts,
) -> Result<Response, Reply> {
    let query = parts.uri.query().unwrap_or_default();
    let wanted = stream_options(query)?;
    let cmd = all(query, "command");
    let pod = server.pod(target)?;
    let name = &target.container;
    let Some(id) = running(&pod, name) else {
        return Err(Reply::internal(format!("container not found ({name:?})")));
    };
    require_upgrade(parts)?;
    let request = ExecRequest {
        container_id: id.to_owned(),
        cmd,
        tty: wanted.tty,
        stdin: wanted.stdin,
        stdout: wanted.stdout,
        stderr: wanted.stderr,
    };
    let response = server.runtime.clone().exec(request).await;
    let response = response
        .map_err(|error| Reply::runtime(&error))?
        .into_inner();
    join(server, parts, &response.url, wanted).await
}

/// Attaches a client to a running container.
pub(super) async fn attach(
    server: &Server,
    target: &Target,
    parts: &mut Parts,
) -> Result<Response, Reply> {
    let mut wanted = stream_options(parts.uri.query().unwrap_or_default())?;
    let pod = server.pod(target)?;
    let name = &target.container;
    let (Some(id), Some(tty)) = (running(&pod, name), has_terminal(&pod, name)) else {
        let full = format!("{}_{}", target.pod, target.namespace);
        return Err(Reply::internal(format!(
            "container {name} not found in pod {full}"
        )));
    };
    require_upgrade(parts)?;
    // The container's spec decides, not the request.
    wanted.tty = tty;
    let request = AttachRequest {
        container_id: id.to_owned(),
        stdin: wanted.stdin,
        tty,
        stdout: wanted.stdout,
        stderr: wanted.stderr,
        seen: server.seen.just_now(id),
    };
    let response = server.runtime.clone().attach(request).await;
    let response = response
        .map_err(|error| Reply::runtime(&error))?
        .into_inner();
    join(server, parts, &response.url, wanted).await
}

/// Rejects a request without an upgrade, before the runtime is called.
pub(super) fn require_upgrade(parts: &Parts) -> Result<(), Reply> {
    match is_upgrade(&parts.headers) {
        true => Ok(()),
        false => Err(Reply::internal("Upgrade request required")),
    }
}

/// Proxies a client to the runtime's streaming URL.
async fn join(
    server: &Server,
    parts: &mut Parts,
    url: &str,
    wanted: Wanted,
) -> Result<Response, Reply> {
    let (url, idle_timeout) = (stream::url(url)?, server.stream_idle_timeout);
    let headers = &parts.headers;
    if !is_websocket(headers) || !subprotocols(headers).any(|it| it == PROTOCOL_V5) {
        return stream::pass(parts, &url, idle_timeout).await;
    }
    let (response, session) = match streams::server::exec(parts, wanted) {
        Ok(upgraded) => upgraded,
        Err(rejection) => return Ok(rejection.response().map(super::reply::boxed)),
    };
    tokio::spawn(async move {
        let session = match session.await {
            Ok(session) => session,
            Err(error) => return tracing::debug!(%error, "failed to open stream"),
        };
        let command = match stream::dial(&url, idle_timeout).await {
            Ok(io) => streams::client::exec(io, &url, wanted).await,
            Err(reply) => Err(streams::client::Error::Io(std::io::Error::other(
                reply.text,
            ))),
        };
        match command {
            Ok(command) => streams::relay(session, command).await,
            Err(cause) => {
                let end = streams::server::End::Failed(cause.to_string());
                session.ending.finish(end).await;
            }
        }
    });
    Ok(response.map(super::reply::boxed))
}
