//! The program in the test pod of `pintle doctor --pod`. It uses the cluster as an application would, and prints a
//! [`Finding`] as a line of JSON for each step.

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::net::{IpAddr, SocketAddr, TcpStream, ToSocketAddrs as _};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

/// The first argument that selects this program.
pub(crate) const ROLE: &str = "doctor-probe";
/// It needs the search path of the pod's resolv.conf, which has the cluster's domain.
const NAME: &str = "kubernetes.default.svc";
/// How long a step is retried: on a node that has just started, DNS and the Service rules follow shortly.
const STEP_TIMEOUT: Duration = Duration::from_secs(15);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum Step {
    Dns,
    Api,
}

/// The result of a step.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Finding {
    pub(crate) step: Step,
    pub(crate) is_ok: bool,
    pub(crate) message: String,
}

/// Fails only if it cannot report.
pub(crate) fn run(_arguments: Vec<OsString>) -> ExitCode {
    let Some(api) = api_address() else {
        let _ = writeln!(
            io::stderr(),
            "KUBERNETES_SERVICE_HOST or its port is not set"
        );
        return ExitCode::FAILURE;
    };
    let dns = match retry(|| resolve(api.ip())) {
        Ok(()) => (true, format!("the pod resolves {NAME} to {}", api.ip())),
        Err(error) => (false, format!("the pod failed to resolve {NAME}: {error}")),
    };
    let connected = match retry(|| TcpStream::connect_timeout(&api, CONNECT_TIMEOUT).map(drop)) {
        Ok(()) => (true, format!("the pod reaches the API server at {api}")),
        Err(error) => (
            false,
            format!("the pod failed to reach the API server at {api}: {error}"),
        ),
    };
    for (step, (is_ok, message)) in [(Step::Dns, dns), (Step::Api, connected)] {
        let finding = Finding {
            step,
            is_ok,
            message,
        };
        if writeln!(io::stdout(), "{}", serde_json::json!(finding)).is_err() {
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

fn api_address() -> Option<SocketAddr> {
    let host = std::env::var("KUBERNETES_SERVICE_HOST").ok()?;
    let port = std::env::var("KUBERNETES_SERVICE_PORT").ok()?;
    Some(SocketAddr::new(host.parse().ok()?, port.parse().ok()?))
}

fn resolve(expected: IpAddr) -> io::Result<()> {
    let found: Vec<IpAddr> = (NAME, 0).to_socket_addrs()?.map(|it| it.ip()).collect();
    match found.contains(&expected) {
        true => Ok(()),
        false => Err(io::Error::other(format!("got {found:?}, not {expected}"))),
    }
}

fn retry(attempt: impl Fn() -> io::Result<()>) -> io::Result<()> {
    let began = Instant::now();
    loop {
        match attempt() {
            Err(_) if began.elapsed() < STEP_TIMEOUT => std::thread::sleep(RETRY_INTERVAL),
            last => return last,
        }
    }
}
