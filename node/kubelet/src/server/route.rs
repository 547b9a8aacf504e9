//! Request routing of the kubelet API.

use http::{Method, StatusCode};

use super::reply::{Reply, require_method};
use crate::base::config::Handlers;

/// A container, or a pod where `container` is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) namespace: String,
    pub(super) pod: String,
    /// Empty matches any UID.
    pub(super) uid: String,
    pub(super) container: String,
}

/// An endpoint of the kubelet API, with its path parameters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Route<'a> {
    Healthz,
    Pods,
    RunningPods,
    Config,
    /// A path below the system log directory.
    Files(&'a str),
    Logs(Target),
    Exec(Target),
    Attach(Target),
    Run(Target),
    Forward(Target),
    Checkpoint,
    Summary,
    Metrics,
    Resource,
    Cadvisor,
    Probes,
    Slis,
}

impl<'a> Route<'a> {
    pub(super) fn of(method: &Method, path: &'a str) -> Result<Self, Reply> {
        const GET: &[Method] = &[Method::GET];
        const BOTH: &[Method] = &[Method::GET, Method::POST];
        let steps: Vec<&str> = path.trim_matches('/').split('/').collect();
        let (route, allowed) = match steps[..] {
            ["healthz", ..] => return Ok(Self::Healthz),
            ["metrics"] => return Ok(Self::Metrics),
            ["metrics", "resource"] => return Ok(Self::Resource),
            ["metrics", "cadvisor"] => return Ok(Self::Cadvisor),
            ["metrics", "probes"] => return Ok(Self::Probes),
            ["metrics", "slis"] => return Ok(Self::Slis),
            ["configz"] => return Ok(Self::Config),
            ["pods"] => (Self::Pods, GET),
            ["runningpods"] => (Self::RunningPods, GET),
            ["logs", ..] => (Self::Files(path.strip_prefix("/logs").unwrap_or(path)), GET),
            ["stats", "summary"] => (Self::Summary, BOTH),
            ["containerLogs", namespace, pod, container] => {
                (Self::Logs(target(namespace, pod, "", container)), GET)
            }
            ["portForward", namespace, pod] => {
                (Self::Forward(target(namespace, pod, "", "")), BOTH)
            }
            ["portForward", namespace, pod, uid] => {
                (Self::Forward(target(namespace, pod, uid, "")), BOTH)
            }
            ["checkpoint", _, _, _] => (Self::Checkpoint, &[Method::POST][..]),
            [
                verb @ ("exec" | "attach" | "run"),
                namespace,
                pod,
                ref rest @ ..,
            ] => {
                let target = match rest {
                    [container] => target(namespace, pod, "", container),
                    [uid, container] => target(namespace, pod, uid, container),
                    _ => return Err(unknown()),
                };
                match verb {
                    "exec" => (Self::Exec(target), BOTH),
                    "attach" => (Self::Attach(target), BOTH),
                    _ => (Self::Run(target), &[Method::POST][..]),
                }
            }
            _ => return Err(unknown()),
        };
        require_method(method, allowed)?;
        Ok(route)
    }

    /// Refuses a route whose handler is switched off. One that is not named here counts as a debugging handler.
    pub(super) fn if_enabled(self, handlers: Handlers) -> Result<Self, Reply> {
        let disabled = |text: &str| Reply::new(StatusCode::METHOD_NOT_ALLOWED, text);
        let has_debugging = matches!(handlers, Handlers::All | Handlers::NoSystemLogs);
        let is_monitoring = matches!(
            self,
            Self::Healthz
                | Self::Pods
                | Self::Summary
                | Self::Metrics
                | Self::Resource
                | Self::Cadvisor
                | Self::Probes
                | Self::Slis
        );
        match self {
            Self::Files(_) if handlers == Handlers::NoSystemLogs => {
                Err(disabled("logs endpoint is disabled.\n"))
            }
            _ if has_debugging || is_monitoring => Ok(self),
            Self::Config | Self::Checkpoint => Err(unknown()),
            _ => Err(disabled("Debug endpoints are disabled.\n")),
        }
    }
}

fn target(namespace: &str, pod: &str, uid: &str, container: &str) -> Target {
    let [namespace, pod, uid, container] = [namespace, pod, uid, container].map(str::to_owned);
    Target {
        namespace,
        pod,
        uid,
        container,
    }
}

fn unknown() -> Reply {
    Reply::missing("404: Page Not Found")
}

#[cfg(test)]
mod tests;
