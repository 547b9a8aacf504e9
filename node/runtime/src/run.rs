//! The `pintle runtime` command: flags and startup of the standalone CRI server, for a kubelet or `crictl`.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use tokio_util::sync::CancellationToken;

use crate::network::Mode;
use crate::{Handlers, Settings};

/// Run containers for a kubelet: a CRI v1 server.
#[derive(Debug, Parser)]
#[command(name = "runtime", version)]
struct Flags {
    /// Unix socket to serve CRI on: a path or a `unix://` URL
    #[arg(long, default_value = "unix:///run/pintle/runtime.sock")]
    listen: String,
    /// Directory for persistent data: images and containers
    #[arg(long, default_value = "/var/lib/pintle/runtime")]
    root: PathBuf,
    /// Directory for runtime state that does not survive a reboot
    #[arg(long, default_value = "/run/pintle/runtime")]
    state: PathBuf,
    /// What gives pods their interfaces; pass `cni` if a CNI plugin will be installed later
    #[arg(long, value_enum, default_value_t)]
    network: Mode,
    /// CNI configuration directory
    #[arg(long, default_value = "/etc/cni/net.d")]
    cni_conf_dir: PathBuf,
    /// Directory of CNI plugin binaries; can be repeated (default: /opt/cni/bin and /usr/lib/cni)
    #[arg(long)]
    cni_bin_dir: Vec<PathBuf>,
    /// Pod CIDR to use if the kubelet does not provide one
    #[arg(long)]
    pod_cidr: Option<String>,
    /// Interface name of the built-in bridge (default: pintle0)
    #[arg(long)]
    bridge: Option<String>,
    /// Image archive to import at startup; can be repeated
    #[arg(long)]
    import: Vec<PathBuf>,
    /// Directory of registry mirror and CA settings, in the format of containerd's certs.d
    #[arg(long, default_value = "/etc/containerd/certs.d")]
    registry_config_dir: PathBuf,
    #[command(flatten)]
    handlers: Handlers,
    #[command(flatten)]
    logging: telemetry::log::Logging,
}

impl Flags {
    fn settings(self) -> Settings {
        let listen = self.listen.trim_start_matches("unix://").into();
        let mut settings = Settings::new(listen, self.root, self.state);
        settings.import = self.import;
        settings.handlers = self.handlers;
        settings.network.mode = self.network;
        settings.images.registries = Some(self.registry_config_dir);
        settings.network.cni_conf_dir = self.cni_conf_dir;
        settings.network.pod_cidr = self.pod_cidr;
        if !self.cni_bin_dir.is_empty() {
            settings.network.cni_bin_dirs = self.cni_bin_dir;
        }
        if let Some(bridge) = self.bridge {
            settings.network.bridge = bridge;
        }
        settings
    }
}

/// Runs the runtime until it gets a signal. The first argument is the program name.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let settings = match Flags::try_parse_from(arguments) {
        Ok(flags) => {
            flags.logging.apply();
            flags.settings()
        }
        Err(error) => {
            // A failure to write to stderr cannot be reported.
            let _ = error.print();
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(1));
        }
    };
    telemetry::log::init(1);
    match serve(settings) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            telemetry::log::fatal("runtime", error);
            ExitCode::FAILURE
        }
    }
}

#[tokio::main]
async fn serve(settings: Settings) -> Result<(), Box<dyn std::error::Error>> {
    use tokio::signal::unix::{SignalKind, signal};
    settings.handlers.check()?;
    let (mut terminate, mut interrupt) = (
        signal(SignalKind::terminate())?,
        signal(SignalKind::interrupt())?,
    );
    let stop = CancellationToken::new();
    let on_signal = stop.clone();
    tokio::spawn(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        on_signal.cancel();
    });
    Ok(crate::serve(settings, stop).await?)
}
