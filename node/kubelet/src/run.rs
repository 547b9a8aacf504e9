//! The `kubelet` command: parses flags, creates the API client, and handles signals.

use std::ffi::OsString;
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

use kube::Config;
use kube::config::{KubeConfigOptions, Kubeconfig};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use unenforced::Warnings;

use crate::flags::{File, Flags, ignored};
use crate::settings::Settings;

/// Runs until a signal comes. Containers go on afterwards.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let (flags, warnings) = match unenforced::parse::<Flags>(arguments, &[]) {
        Ok(parsed) => parsed,
        Err(error) => {
            // Without a stderr there is nobody to tell.
            let _ = error.print();
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(1));
        }
    };
    match start(&flags, warnings) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "kubelet: {error}");
            ExitCode::FAILURE
        }
    }
}

fn start(flags: &Flags, mut warnings: Warnings) -> Result<(), String> {
    log(flags.v);
    let file = match &flags.config {
        Some(path) => File::read(path)?,
        None => File::default(),
    };
    let machine = rustix::system::uname();
    let settings = flags.settings(&file, &machine.nodename().to_string_lossy())?;
    warnings.extend(&file.warnings);
    ignored::check(&settings, &mut warnings);
    warnings.log();
    check(&settings)?;
    let kubeconfig = flags.kubeconfig.as_deref();
    let kubeconfig = kubeconfig.ok_or("--kubeconfig is required to connect to the API server")?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| error.to_string())?;
    let ended = runtime.block_on(wait_for_signal(settings, kubeconfig));
    // Whoever still looks up a name or writes a file has nobody to tell.
    runtime.shutdown_background();
    ended
}

async fn wait_for_signal(settings: Settings, kubeconfig: &Path) -> Result<(), String> {
    let text = |error: &dyn std::fmt::Display| format!("{}: {error}", kubeconfig.display());
    let file = Kubeconfig::read_from(kubeconfig).map_err(|error| text(&error))?;
    let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await;
    let client = reconcile::client::connect(config.map_err(|error| text(&error))?);
    let client = client.map_err(|error| text(&error))?;
    let fail = |error: std::io::Error| error.to_string();
    let mut terminate = signal(SignalKind::terminate()).map_err(fail)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(fail)?;
    let stop = CancellationToken::new();
    let serving = crate::serve(settings, client, stop.clone());
    tokio::pin!(serving);
    tokio::select! {
        ended = &mut serving => return ended.map_err(|error| error.to_string()),
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    stop.cancel();
    serving.await.map_err(|error| error.to_string())
}

/// Checks the host's prerequisites for running a kubelet.
///
/// # Errors
///
/// A sentence about the first thing.
pub fn check(settings: &Settings) -> Result<(), String> {
    if !rustix::process::geteuid().is_root() {
        return Err("must run as root to manage containers, mounts and cgroups".to_owned());
    }
    if settings.cgroups_per_qos && !Path::new("/sys/fs/cgroup").join("").is_dir() {
        return Err(
            "no cgroups mounted at /sys/fs/cgroup: mount them, or pass --cgroups-per-qos=false"
                .to_owned(),
        );
    }
    Ok(())
}

/// Sets up logging to stderr at verbosity `v`.
fn log(v: u8) {
    let level = match v {
        0 => tracing::Level::WARN,
        1..=2 => tracing::Level::INFO,
        3..=5 => tracing::Level::DEBUG,
        _ => tracing::Level::TRACE,
    };
    let subscriber = tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .with_max_level(level);
    // Whoever has installed another one before keeps it.
    let _ = subscriber.try_init();
}
