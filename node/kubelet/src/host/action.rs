//! Probe and lifecycle hook handlers: exec, HTTP GET, TCP socket, gRPC and sleep.
//!
//! Source of the texts: Kubernetes, `pkg/probe` and `pkg/kubelet/lifecycle`.

mod grpc;
mod http;

use std::time::Duration;

use k8s_openapi::api::core::v1::{ExecAction, HTTPGetAction};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use tokio::net::TcpStream;

use crate::base::pod::Member;
use crate::host::cri::Cri;

pub(crate) use grpc::check as grpc;
pub(crate) use http::{hook as http_hook, probe as http_probe};

/// The result of a probe or hook: success or failure, with its output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Outcome {
    /// Whether the action succeeded.
    pub good: bool,
    /// The handler's output or error message.
    pub text: String,
}

impl Outcome {
    /// A successful outcome.
    #[must_use]
    pub(crate) fn good(text: impl Into<String>) -> Self {
        Self {
            good: true,
            text: text.into(),
        }
    }

    /// A failed outcome.
    #[must_use]
    pub(crate) fn bad(text: impl Into<String>) -> Self {
        Self {
            good: false,
            text: text.into(),
        }
    }
}

/// The limit on a command's captured output, in bytes.
const MAX_OUTPUT_BYTES: usize = 10 << 10;

/// Runs a command in a container.
pub(crate) async fn exec(cri: &Cri, id: &str, action: &ExecAction, timeout: Duration) -> Outcome {
    let command = action.command.as_deref().unwrap_or_default();
    let outcome = try_exec(cri, id, command, timeout).await;
    outcome.unwrap_or_else(|error| Outcome::bad(error.message()))
}

/// As [`exec`], but a command that could not be run is an error.
pub(crate) async fn try_exec(
    cri: &Cri,
    id: &str,
    command: &[String],
    timeout: Duration,
) -> Result<Outcome, tonic::Status> {
    Ok(match cri.exec_sync(id, command, timeout).await {
        Ok(response) => {
            let mut output = response.stdout.to_vec();
            output.extend_from_slice(&response.stderr);
            output.truncate(MAX_OUTPUT_BYTES);
            Outcome {
                good: response.exit_code == 0,
                text: String::from_utf8_lossy(&output).into_owned(),
            }
        }
        Err(error) if error.code() == tonic::Code::DeadlineExceeded => Outcome::bad(format!(
            "command timed out: {:?} timed out after {timeout:?}",
            command.join(" ")
        )),
        Err(error) => return Err(error),
    })
}

/// The TCP socket probe: succeeds if the connection is accepted.
pub(crate) async fn tcp(host: &str, port: u16, timeout: Duration) -> Outcome {
    match tokio::time::timeout(timeout, TcpStream::connect((host, port))).await {
        Ok(Ok(_)) => Outcome::good(""),
        Ok(Err(error)) => Outcome::bad(format!(
            "dial tcp {}: connect: {}",
            address(host, port),
            cause(&error)
        )),
        Err(_) => Outcome::bad(format!("dial tcp {}: i/o timeout", address(host, port))),
    }
}

/// Resolves a port number, or the name of one of the container's ports.
#[must_use]
pub(crate) fn port(port: &IntOrString, member: &Member<'_>) -> Option<u16> {
    let number = match port {
        IntOrString::Int(number) => *number,
        IntOrString::String(name) => {
            let ports = member.container.ports.iter().flatten();
            let named = ports
                .filter(|port| port.name.as_deref() == Some(name))
                .map(|port| port.container_port);
            named.chain(name.parse().ok()).next()?
        }
    };
    u16::try_from(number).ok().filter(|port| *port > 0)
}

/// The host of an HTTP request: the pod's IP, unless the action sets `host`.
#[must_use]
pub(crate) fn host<'a>(action: &'a HTTPGetAction, ip: &'a str) -> &'a str {
    let own = action.host.as_deref().filter(|host| !host.is_empty());
    own.unwrap_or(ip)
}

/// Joins host and port, with brackets around an IPv6 address.
fn address(host: &str, port: u16) -> String {
    if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

/// Formats an OS error as Go does.
fn cause(error: &std::io::Error) -> String {
    match error.kind() {
        std::io::ErrorKind::ConnectionRefused => "connection refused".to_owned(),
        std::io::ErrorKind::HostUnreachable => "no route to host".to_owned(),
        std::io::ErrorKind::NetworkUnreachable => "network is unreachable".to_owned(),
        _ => error.to_string(),
    }
}
