//! The `kubelet` command: parses flags, creates the API client, and handles signals.

use std::ffi::OsString;
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

use reconcile::process;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use unenforced::Warnings;

use crate::credentials::{self, Sources};
use crate::flags::{File, Options, ignored};
use crate::settings::Settings;

/// A pod worker needs more than the default of 2 MiB in a debug build. Pages that are never touched cost no memory.
const THREAD_STACK: usize = 16 << 20;

/// Runs until a signal comes. Containers go on afterwards.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let (options, warnings) = match unenforced::parse::<Options>(arguments, &ignored::flags()) {
        Ok(parsed) => parsed,
        Err(error) => {
            // Without a stderr there is nobody to tell.
            let _ = error.print();
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(1));
        }
    };
    match start(&options, warnings) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "kubelet: {error}");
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
    let parsed = unenforced::parse::<Options>(arguments, &ignored::flags());
    let (options, mut warnings) = parsed.map_err(|error| error.to_string())?;
    let (settings, file) = load(&options, &mut warnings)?;
    if file.rotate_certificates == Some(true) {
        warnings.add_field(
            "rotateCertificates",
            "the embedding program supplies the credentials",
        );
    }
    Ok((settings, warnings))
}

/// Merges the flags over the config file.
fn load(options: &Options, warnings: &mut Warnings) -> Result<(Settings, File), String> {
    let flags = &options.flags;
    let file = match &flags.config {
        Some(path) => File::read(path)?,
        None => File::default(),
    };
    let machine = rustix::system::uname();
    let settings = flags.settings(&file, &machine.nodename().to_string_lossy())?;
    warnings.extend(&file.warnings);
    ignored::check(&settings, warnings);
    Ok((settings, file))
}

fn start(options: &Options, mut warnings: Warnings) -> Result<(), String> {
    let flags = &options.flags;
    process::log(flags.v);
    let (mut settings, file) = load(options, &mut warnings)?;
    warnings.log();
    check(&settings)?;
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
        let made = tls::self_signed::in_directory(&sources.cert_dir, &names, 1);
        let made = made.map_err(|error| format!("--cert-dir: {error}"))?;
        settings.certificate = Some((made.cert, made.key));
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_stack_size(THREAD_STACK)
        .enable_all()
        .build()
        .map_err(|error| error.to_string())?;
    let ended = runtime.block_on(wait_for_signal(settings, sources));
    // Whoever still looks up a name or writes a file has nobody to tell.
    runtime.shutdown_background();
    ended
}

async fn wait_for_signal(settings: Settings, sources: Sources) -> Result<(), String> {
    let client = credentials::connect(sources).await?;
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
