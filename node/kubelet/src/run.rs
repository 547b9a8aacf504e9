//! The `kubelet` command: parses flags, creates the API client, and handles signals.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use reconcile::process::{self, Failure};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use unenforced::Warnings;

use crate::base::config::Config;
use crate::base::hooks::NoHooks;
use crate::flags::{File, Flags, ignored};
use crate::loops::credentials::{self, Sources};

/// A pod worker needs more than the default of 2 MiB in a debug build. Pages that are never touched cost no memory.
const THREAD_STACK: usize = 16 << 20;
/// The kernel kills every pod before the kubelet.
const OOM_SCORE_ADJ: i32 = -999;
const PIDS_LIMIT: &str = "--pod-max-pids (podPidsLimit)";

/// Runs the kubelet until it gets a signal. Containers keep running afterwards.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let (flags, warnings) = match unenforced::parse::<Flags>(arguments, &ignored::flags()) {
        Ok(parsed) => parsed,
        Err(error) => {
            // A failure to write to stderr cannot be reported.
            let _ = error.print();
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(1));
        }
    };
    match start(&flags, warnings) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            telemetry::log::fatal("kubelet", error);
            ExitCode::FAILURE
        }
    }
}

/// Parses and checks a command line, and its config file, for a program that embeds the kubelet. Starts and logs
/// nothing.
///
/// # Errors
///
/// A flag or the config file is invalid.
pub fn configure(arguments: Vec<String>) -> Result<(Config, Warnings), Failure> {
    let (flags, mut warnings) = unenforced::parse::<Flags>(arguments, &ignored::flags())?;
    let (config, file) = load(&flags, &mut warnings)?;
    if file.logging.and_then(|it| it.logging_format) == Some(telemetry::log::Format::Json) {
        warnings.add_field("logging.format", "the embedding program sets up the log");
    }
    if file.rotate_certificates == Some(true) {
        warnings.add_field(
            "rotateCertificates",
            "the embedding program supplies the credentials",
        );
    }
    Ok((config, warnings))
}

/// Merges the flags over the config file.
fn load(flags: &Flags, warnings: &mut Warnings) -> Result<(Config, File), Failure> {
    let file = match &flags.config {
        Some(path) => File::read(path)?,
        None => File::default(),
    };
    let machine = rustix::system::uname();
    let mut config = flags.merge(&file, &machine.nodename().to_string_lossy())?;
    warnings.extend(&file.warnings);
    ignored::check(&config, warnings);
    config.pod_pids_limit = flags
        .pod_max_pids
        .or(file.pod_pids_limit)
        .filter(|it| *it > 0);
    if config.pod_pids_limit.is_some() && !config.cgroups_per_qos {
        warnings.add(
            PIDS_LIMIT,
            "with --cgroups-per-qos=false pods have no cgroups",
        );
    }
    let oom_score_adj = flags.oom_score_adj.or(file.oom_score_adj);
    config.oom_score_adj = oom_score_adj.or(Some(OOM_SCORE_ADJ));
    config.cert_dir.clone_from(&flags.cert_dir);
    config.hardening = flags.hardening.resolve(&file, warnings)?;
    config.tuning = flags.tuning.resolve(&file, warnings)?;
    Ok((config, file))
}

fn start(flags: &Flags, mut warnings: Warnings) -> Result<(), Failure> {
    flags.logging.apply();
    process::log(flags.v);
    let (mut config, file) = load(flags, &mut warnings)?;
    file.logging.unwrap_or_default().apply();
    config.link_logs(
        crate::state::log_links::DEFAULT_DIRECTORY.into(),
        config.pod_logs_dir.clone(),
    );
    warnings.log();
    check(&config)?;
    let kubeconfig = flags.kubeconfig.clone();
    let cert_dir = flags
        .cert_dir
        .clone()
        .unwrap_or_else(|| config.root_dir.join("pki"));
    let sources = Sources {
        node: config.node_name.clone(),
        kubeconfig: kubeconfig.ok_or("--kubeconfig is required to connect to the API server")?,
        bootstrap: flags.bootstrap_kubeconfig.clone(),
        cert_dir: std::path::absolute(cert_dir).map_err(|error| format!("--cert-dir: {error}"))?,
        rotates: flags.rotate_certificates.or(file.rotate_certificates) == Some(true),
    };
    if flags.cert_dir.is_some() && config.certificate.is_none() {
        let addresses = config.node_ips.iter().map(ToString::to_string);
        let names: Vec<String> = addresses.chain([config.node_name.clone()]).collect();
        let generated = tls::self_signed::in_directory(&sources.cert_dir, &names, 1);
        let generated = generated.map_err(|error| format!("--cert-dir: {error}"))?;
        config.certificate = Some((generated.cert, generated.key));
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_stack_size(THREAD_STACK)
        .enable_all()
        .build()?;
    let result = runtime.block_on(wait_for_signal(config, sources));
    // Do not wait for blocking tasks such as DNS lookups: their results are no longer needed.
    runtime.shutdown_background();
    result
}

async fn wait_for_signal(config: Config, sources: Sources) -> Result<(), Failure> {
    let client = credentials::connect(sources).await?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let stop = CancellationToken::new();
    let serving = config.serve(
        client,
        stop.clone(),
        watch::channel(None).1,
        Arc::new(NoHooks),
    );
    tokio::pin!(serving);
    tokio::select! {
        result = &mut serving => return Ok(result?),
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    stop.cancel();
    Ok(serving.await?)
}

/// Checks the host's prerequisites for running a kubelet.
fn check(config: &Config) -> Result<(), &'static str> {
    if !rustix::process::geteuid().is_root() {
        return Err("must run as root to manage containers, mounts and cgroups");
    }
    if config.cgroups_per_qos && !Path::new("/sys/fs/cgroup").join("").is_dir() {
        return Err(
            "no cgroups mounted at /sys/fs/cgroup: mount them, or pass --cgroups-per-qos=false",
        );
    }
    Ok(())
}
