//! The `/run` endpoint: executes a command in a container and returns its output.

use proto::cri::ExecSyncRequest;

use super::Server;
use super::container::running;
use super::exec::first;
use super::reply::{Reply, Response, full};
use super::route::Target;

/// Runs a command and waits for it.
pub(super) async fn handle(
    server: &Server,
    target: &Target,
    query: Option<&str>,
) -> Result<Response, Reply> {
    let pod = server.pod(target)?;
    let name = &target.container;
    let Some(id) = running(&pod, name) else {
        return Err(Reply::internal(format!("container not found ({name:?})")));
    };
    let command = first(query.unwrap_or_default(), "cmd").unwrap_or_default();
    let request = ExecSyncRequest {
        container_id: id.to_owned(),
        cmd: command.split(' ').map(str::to_owned).collect(),
        timeout: 0,
    };
    let response = server.runtime.clone().exec_sync(request).await;
    let response =
        response.map_err(|error| Reply::internal(super::reply::go_error_text(&error)))?;
    let response = response.into_inner();
    if response.exit_code != 0 {
        return Err(Reply::internal(format!(
            "command '{command}' exited with {}: {}",
            response.exit_code,
            String::from_utf8_lossy(&response.stderr)
        )));
    }
    Ok(Response::new(full(
        [response.stdout, response.stderr].concat(),
    )))
}
