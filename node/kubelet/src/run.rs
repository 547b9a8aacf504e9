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

use crate::base::hooks::NoHooks;
use crate::flags::{File, Options, ignored};
use crate::loops::credentials::{self, Sources};
use crate::settings::Settings;
use crate::state::config::{Config, Hardening, Tuning};
use crate::thresholds::policy::{Policy, Signal};

/// A pod worker needs more than the default of 2 MiB in a debug build. Pages that are never touched cost no memory.
const THREAD_STACK: usize = 16 << 20;
/// The kernel kills every pod before the kubelet.
const OOM_SCORE_ADJ: i32 = -999;
const PIDS_LIMIT: &str = "--pod-max-pids (podPidsLimit)";

/// Runs the kubelet until it gets a signal. Containers keep running afterwards.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let (options, warnings) = match unenforced::parse::<Options>(arguments, &ignored::flags()) {
        Ok(parsed) => parsed,
        Err(error) => {
            // A failure to write to stderr cannot be reported.
            let _ = error.print();
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(1));
        }
    };
    match start(&options, warnings) {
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
pub fn configure(arguments: Vec<String>) -> Result<(Settings, Warnings), String> {
    let (config, mut warnings) = configure_all(arguments)?;
    if config.pod_pids_limit.is_some() {
        warnings.add(PIDS_LIMIT, "the embedding program does not pass it on");
    }
    if config.hardening != Hardening::default() {
        let settings = "the TLS version, cipher suites or idle timeout";
        warnings.add(settings, "the embedding program does not pass it on");
    }
    let mut tuning = config.tuning;
    let hard = std::mem::take(&mut tuning.eviction.hard);
    let has_image_fs = [Signal::ImageBytes, Signal::ImageInodes]
        .iter()
        .any(|it| hard.contains_key(it));
    if tuning != Tuning::default() || (has_image_fs && hard != Policy::default_hard()) {
        let settings =
            "a setting for eviction, images, logs, sysctls, the cloud or serverTLSBootstrap";
        warnings.add(settings, "the embedding program does not pass it on");
    }
    Ok((config.settings, warnings))
}

/// As [`configure`], with the options that [`Settings`] has no field for.
///
/// # Errors
///
/// As [`configure`].
pub fn configure_all(arguments: Vec<String>) -> Result<(Config, Warnings), String> {
    let parsed = unenforced::parse::<Options>(arguments, &ignored::flags());
    let (options, mut warnings) = parsed.map_err(|error| error.to_string())?;
    let (config, file) = load(&options, &mut warnings).map_err(|error| error.to_string())?;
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
fn load(options: &Options, warnings: &mut Warnings) -> Result<(Config, File), Failure> {
    let flags = &options.flags;
    let file = match &flags.config {
        Some(path) => File::read(path)?,
        None => File::default(),
    };
    let machine = rustix::system::uname();
    let mut settings = flags.settings(&file, &machine.nodename().to_string_lossy())?;
    warnings.extend(&file.warnings);
    ignored::check(&settings, warnings);
    let pod_pids_limit = options
        .pod_max_pids
        .or(file.pod_pids_limit)
        .filter(|it| *it > 0);
    if pod_pids_limit.is_some() && !settings.cgroups_per_qos {
        warnings.add(
            PIDS_LIMIT,
            "with --cgroups-per-qos=false pods have no cgroups",
        );
    }
    let oom_score_adj = options.oom_score_adj.or(file.oom_score_adj);
    let hardening = options.hardening.resolve(&file, warnings);
    let tuning = options.tuning.resolve(&file, warnings)?;
    settings.eviction_hard = tuning.eviction.thresholds();
    let config = Config {
        tuning,
        cert_dir: options.cert_dir.clone(),
        log_links: None,
        external_ips: Vec::new(),
        hardening: hardening?,
        settings,
        pod_pids_limit,
        oom_score_adj: oom_score_adj.or(Some(OOM_SCORE_ADJ)),
    };
    Ok((config, file))
}

fn start(options: &Options, mut warnings: Warnings) -> Result<(), Failure> {
    let flags = &options.flags;
    options.logging.apply();
    process::log(flags.v);
    let (mut config, file) = load(options, &mut warnings)?;
    file.logging.unwrap_or_default().apply();
    config.link_logs(
        crate::state::log_links::DEFAULT_DIRECTORY.into(),
        config.settings.pod_logs_dir.clone(),
    );
    warnings.log();
    let settings = &mut config.settings;
    check(settings)?;
    let kubeconfig = flags.kubeconfig.clone();
    let cert_dir = options
        .cert_dir
        .clone()
        .unwrap_or_else(|| settings.root_dir.join("pki"));
    let sources = Sources {
        node: settings.node_name.clone(),
        kubeconfig: kubeconfig.ok_or("--kubeconfig is required to connect to the API server")?,
        bootstrap: options.bootstrap_kubeconfig.clone(),
        cert_dir: std::path::absolute(cert_dir).map_err(|error| format!("--cert-dir: {error}"))?,
        rotates: options.rotate_certificates.or(file.rotate_certificates) == Some(true),
    };
    if options.cert_dir.is_some() && settings.certificate.is_none() {
        let addresses = settings.node_ips.iter().map(ToString::to_string);
        let names: Vec<String> = addresses.chain([settings.node_name.clone()]).collect();
        let generated = tls::self_signed::in_directory(&sources.cert_dir, &names, 1);
        let generated = generated.map_err(|error| format!("--cert-dir: {error}"))?;
        settings.certificate = Some((generated.cert, generated.key));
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
///
/// # Errors
///
/// A message about the first problem.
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
