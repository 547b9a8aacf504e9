//! The `/portForward` endpoint.

use http::request::Parts;
use k8s_openapi::api::core::v1::Pod;
use proto::cri::{
    ListPodSandboxRequest, PodSandboxFilter, PodSandboxState, PodSandboxStateValue,
    PortForwardRequest,
};
use streams::server::{TUNNEL, is_websocket, subprotocols, tunnel};

use super::exec::{all, require_upgrade};
use super::reply::{Reply, Response, boxed};
use super::route::Target;
use super::{Server, stream};

/// The SPDY port-forward protocol.
const PROTOCOL: &str = "portforward.k8s.io";

/// Serves a port-forward request.
pub(super) async fn handle(
    server: &Server,
    target: &Target,
    parts: &mut Parts,
) -> Result<Response, Reply> {
    let headers = &parts.headers;
    let is_websocket = is_websocket(headers);
    let is_tunnel = is_websocket && subprotocols(headers).any(|it| it == TUNNEL);
    let port = match is_websocket && !is_tunnel {
        true => ports(&all(parts.uri.query().unwrap_or_default(), "port"))?,
        false => Vec::new(),
    };
    let pod = server.pod(target)?;
    require_upgrade(parts)?;
    let request = PortForwardRequest {
        pod_sandbox_id: sandbox(server, &pod).await?,
        port,
    };
    let reply = server.runtime.clone().port_forward(request).await;
    let reply = reply.map_err(|cause| Reply::runtime(&cause))?.into_inner();
    let url = stream::url(&reply.url)?;
    if !is_tunnel {
        return stream::pass(parts, &url, server.stream_idle_timeout).await;
    }
    let io = stream::dial(&url, server.stream_idle_timeout).await?;
    let mut runtime = match streams::client::upgrade(io, &url, &[PROTOCOL]).await {
        Ok(io) => io,
        Err(streams::client::Error::Refused { code, text }) => return Err(Reply::new(code, text)),
        Err(cause) => return Err(Reply::internal(cause)),
    };
    let (response, client) = match tunnel(parts) {
        Ok(upgraded) => upgraded,
        Err(rejection) => return Ok(rejection.response().map(boxed)),
    };
    tokio::spawn(async move {
        match client.await {
            Ok(mut client) => {
                // Either side may disconnect at any time.
                let _ = tokio::io::copy_bidirectional(&mut client, &mut runtime).await;
            }
            Err(error) => tracing::debug!(%error, "failed to open stream"),
        }
    });
    Ok(response.map(boxed))
}

/// Parses the `port` query parameters, which old clients must send.
fn ports(values: &[String]) -> Result<Vec<i32>, Reply> {
    if values.is_empty() {
        return Err(Reply::bad("query parameter \"port\" is required"));
    }
    let mut ports = Vec::new();
    for value in values {
        if value.is_empty() {
            return Err(Reply::bad("query parameter \"port\" cannot be empty"));
        }
        for port in value.split(',') {
            match port.parse::<u16>() {
                Ok(0) => return Err(Reply::bad(format!("port {value:?} must be > 0"))),
                Ok(port) => ports.push(i32::from(port)),
                Err(error) => {
                    let text = format!("unable to parse {value:?} as a port: {error}");
                    return Err(Reply::bad(text));
                }
            }
        }
    }
    Ok(ports)
}

/// The ID of a pod's newest sandbox.
async fn sandbox(server: &Server, pod: &Pod) -> Result<String, Reply> {
    let uid = pod.metadata.uid.clone().unwrap_or_default();
    let label = ("io.kubernetes.pod.uid".to_owned(), uid.clone());
    let request = ListPodSandboxRequest {
        filter: Some(PodSandboxFilter {
            id: String::new(),
            state: Some(PodSandboxStateValue {
                state: PodSandboxState::SandboxReady.into(),
            }),
            label_selector: [label].into_iter().collect(),
        }),
    };
    let response = server.runtime.clone().list_pod_sandbox(request).await;
    let found = response
        .map_err(|error| Reply::runtime(&error))?
        .into_inner()
        .items;
    let newest = found.into_iter().max_by_key(|sandbox| sandbox.created_at);
    let name = |name: &Option<String>| name.clone().unwrap_or_default();
    newest.map(|sandbox| sandbox.id).ok_or_else(|| {
        Reply::internal(format!(
            "failed to find sandboxID for pod {}/{}({uid})",
            name(&pod.metadata.namespace),
            name(&pod.metadata.name)
        ))
    })
}
