//! Selects the container instance whose log is requested: the running one, or the previous one.

use k8s_openapi::api::core::v1::ContainerStatus;

use crate::server::reply::Reply;

/// The ID of the container instance to read, with its `runtime://` prefix.
pub(super) fn container(
    pod: &str,
    name: &str,
    status: Option<&ContainerStatus>,
    previous: bool,
) -> Result<String, Reply> {
    let subject = format!("container {name:?} in pod {pod:?}");
    let Some(status) = status else {
        return Err(Reply::bad(format!("{subject} is not available")));
    };
    let id = |id: &Option<String>| id.clone().filter(|id| !id.is_empty());
    let last = status
        .last_state
        .as_ref()
        .and_then(|state| state.terminated.as_ref());
    let last_id = last.and_then(|last| id(&last.container_id));
    if previous {
        let none = || Reply::bad(format!("previous terminated {subject} not found"));
        return last_id.ok_or_else(none);
    }
    let ended = || Reply::bad(format!("{subject} is terminated"));
    let state = status.state.clone().unwrap_or_default();
    if state.running.is_some() {
        return Ok(status.container_id.clone().unwrap_or_default());
    }
    if let Some(terminated) = state.terminated {
        return id(&terminated.container_id).or(last_id).ok_or_else(ended);
    }
    if last.is_some() {
        return last_id.ok_or_else(ended);
    }
    let Some(waiting) = state.waiting else {
        let text = format!("{subject} is waiting to start - no logs yet");
        return Err(Reply::bad(text));
    };
    let error = match waiting.reason.unwrap_or_default().as_str() {
        "ErrImagePull" => "image can't be pulled".to_owned(),
        "ImagePullBackOff" => "trying and failing to pull image".to_owned(),
        reason => reason.to_owned(),
    };
    Err(Reply::bad(format!(
        "{subject} is waiting to start: {error}"
    )))
}
