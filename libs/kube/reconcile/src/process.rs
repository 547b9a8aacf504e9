//! Process setup for a standalone component: logging, the client from a kubeconfig, signal handling and the exit code.

use std::future::Future;
use std::path::Path;
use std::process::ExitCode;

use kube::{Client, Config};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

/// As large as the API server's, because the scheduler evaluates every CEL selector that the API server accepts.
const THREAD_STACK: usize = 16 * 1024 * 1024;

/// The error that ends a component.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Initializes logging to stderr, at the level for the verbosity `v`.
pub fn log(v: u8) {
    telemetry::log::init(v);
}

/// Builds a client from a kubeconfig, or from the in-cluster configuration without one. `server` overrides the URL.
///
/// # Errors
///
/// If the configuration cannot be read or is incomplete.
pub async fn client(kubeconfig: Option<&Path>, server: Option<&str>) -> Result<Client, Failure> {
    client_of("pintle", kubeconfig, server).await
}

/// As [`client`], with the `User-Agent` of a component.
///
/// # Errors
///
/// As [`client`].
pub async fn client_of(
    component: &str,
    kubeconfig: Option<&Path>,
    server: Option<&str>,
) -> Result<Client, Failure> {
    let mut config = match kubeconfig {
        Some(path) => {
            let file = crate::client::read_kubeconfig(path)?;
            crate::client::config(file).await?
        }
        None => Config::incluster()?,
    };
    if let Some(server) = server {
        config.cluster_url = server.parse()?;
    }
    crate::client::set_user_agent(&mut config, component);
    Ok(crate::client::connect(config)?)
}

/// Runs `work` to completion. SIGTERM and SIGINT cancel its token, and it is still awaited.
pub fn run<F, Fut>(work: F) -> ExitCode
where
    F: FnOnce(CancellationToken) -> Fut,
    Fut: Future<Output = Result<(), Failure>>,
{
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_stack_size(THREAD_STACK)
        .enable_all()
        .build();
    let outcome = match runtime {
        Ok(runtime) => runtime.block_on(run_until_signal(work)),
        Err(error) => Err(error.into()),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            telemetry::log::fatal("Error", error);
            ExitCode::FAILURE
        }
    }
}

async fn run_until_signal<F, Fut>(work: F) -> Result<(), Failure>
where
    F: FnOnce(CancellationToken) -> Fut,
    Fut: Future<Output = Result<(), Failure>>,
{
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let stop = CancellationToken::new();
    let working = work(stop.clone());
    tokio::pin!(working);
    tokio::select! {
        ended = &mut working => return ended,
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    stop.cancel();
    working.await
}
