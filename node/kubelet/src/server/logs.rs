//! The `/containerLogs` endpoint: reads and filters the runtime's log files
//! (`/var/log/pods/<namespace>_<name>_<uid>/<container>/<count>.log`).
//!
//! ```text
//! query ─▶ options        pod status ─▶ container instance ─▶ runtime: log path
//! file ─ read ─▶ line ─▶ filter: since, stream, limit, timestamps ─▶ client
//!          ▲ watch: inotify reports new data, or that the runtime has closed the file
//! ```

mod filter;
mod instance;
mod line;
mod options;
mod read;
mod rotated;
mod tail;
mod watch;

use std::path::PathBuf;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use proto::cri::{ContainerState, ContainerStatusRequest};
use tokio::sync::mpsc;

use super::Server;
use super::container::{bare, has_terminal, statuses};
use super::reply::{Reply, Response, streaming};
use super::route::Target;
use options::Options;

/// The number of log chunks buffered for a client.
const BUFFERED_CHUNKS: usize = 4;

/// Handles `/containerLogs`: streams a container's log.
pub(super) async fn handle(
    server: &Server,
    target: &Target,
    query: Option<&str>,
) -> Result<Response, Reply> {
    let options = Options::read(query.unwrap_or_default())?;
    let (pod, container) = (&target.pod, &target.container);
    let found = server.pods.get(&target.namespace, pod);
    let found = found.ok_or_else(|| Reply::missing(format!("pod {pod:?} does not exist")))?;
    if has_terminal(&found, container).is_none() {
        let text = format!("container {container:?} not found in pod {pod:?}");
        return Err(Reply::missing(text));
    }
    let status = statuses(&found).find(|status| status.name == *container);
    let id = instance::container(pod, container, status, options.previous)?;
    let request = ContainerStatusRequest {
        container_id: bare(&id).to_owned(),
        verbose: false,
    };
    let status = server.runtime.clone().container_status(request).await;
    let status = status.ok().and_then(|reply| reply.into_inner().status);
    let status =
        status.ok_or_else(|| Reply::bad(format!("unable to retrieve container logs for {id}")))?;
    let path = match status.log_path.as_str() {
        "" => {
            let attempt = status.metadata.map_or(0, |metadata| metadata.attempt);
            server
                .pod_logs
                .join(relative_log_path(&found, container, attempt))
        }
        path => PathBuf::from(path),
    };
    let (seen, container_id) = (server.seen.clone(), bare(&id).to_owned());
    let runtime = server.runtime.clone();
    let is_running = move || {
        let (mut runtime, id) = (runtime.clone(), bare(&id).to_owned());
        async move {
            let request = ContainerStatusRequest {
                container_id: id,
                verbose: false,
            };
            match runtime.container_status(request).await {
                Ok(reply) => reply
                    .into_inner()
                    .status
                    .is_some_and(|it| it.state() == ContainerState::ContainerRunning),
                // Containers keep running while the runtime is unavailable.
                Err(error) => error.code() == tonic::Code::Unavailable,
            }
        }
    };
    let (sender, mut receiver) = mpsc::channel(BUFFERED_CHUNKS);
    tokio::spawn(async move {
        let name = path.display().to_string();
        let now = Timestamp::now();
        let is_whole = options == Options::default();
        // `sender` keeps the response open until the read is recorded.
        let sending = read::send_output(path, options, now, sender.clone(), is_running);
        let sent = faults::catch_async(faults::Unit::Request, name, std::pin::pin!(sending)).await;
        if is_whole && let Ok(position) = sent {
            seen.record(container_id, position);
        }
    });
    let mut response = Response::new(streaming(futures::stream::poll_fn(move |cx| {
        receiver.poll_recv(cx)
    })));
    let plain = http::HeaderValue::from_static("text/plain; charset=utf-8");
    response
        .headers_mut()
        .insert(http::header::CONTENT_TYPE, plain);
    Ok(response)
}

/// The path of a container's log, relative to the pod logs directory.
fn relative_log_path(pod: &Pod, container: &str, attempt: u32) -> String {
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    let metadata = &pod.metadata;
    let [namespace, name, uid] = [&metadata.namespace, &metadata.name, &metadata.uid].map(text);
    format!("{namespace}_{name}_{uid}/{container}/{attempt}.log")
}

#[cfg(test)]
mod tests;
