//! `pintle service`: runs `pintle up` or `pintle join` as a systemd service. A member of the store has a service of its
//! own, in [`etcdcmd::service`].
//!
//! Unit files are world-readable, so the flags go into a config file that only root reads. An installation that fails
//! to start is rolled back.

mod plan;
mod unit;

use std::ffi::OsString;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use indicatif::ProgressBar;
use osutil::systemd::files::{File, UNIT_DIR, current, read, write};
use osutil::systemd::systemctl;

use crate::running::local_node::graceful_stop::{Grace, GraceFlags};
use crate::running::local_node::pods;
use crate::running::local_node::stop_order::StopOrder;
use crate::running::systemd::shutdown;
use crate::state::data_dir::lock::Lock;
use plan::Plan;
use unit::{MAIN, PODS, Units};

/// The flags that `install` was given.
const FLAGS_FILE: &str = "/etc/pintle/service.yaml";
/// How long `install` waits for readiness.
const START_TIMEOUT: Duration = Duration::from_secs(300);

/// The subcommand of `pintle service`.
#[derive(clap::Args)]
pub(crate) struct Service {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Install the service, start it, and enable it at boot; run it again to change the flags or the binary
    Install {
        /// Enable the service without starting or restarting it
        #[arg(long)]
        no_start: bool,
        /// `up` or `join`, and its flags; the data directory defaults to ./pintle-data if that exists, else to
        /// /var/lib/pintle. Or `etcd` and its flags, for a separate service with only a member of the store
        /// [default: those of the installed service, else `up`]
        #[arg(
            value_name = "COMMAND",
            trailing_var_arg = true,
            allow_hyphen_values = true
        )]
        command: Vec<OsString>,
    },
    /// Stop the service and its pods, and remove it; the cluster's data is kept
    Uninstall {
        /// `etcd` removes the member's service instead, and keeps its data and settings
        #[arg(value_name = "SERVICE", value_parser = ["etcd"])]
        member: Option<String>,
        #[command(flatten)]
        grace: GraceFlags,
    },
    /// Stop this machine's node and its pods gracefully; the service runs this at shutdown
    #[command(hide = true)]
    StopPods,
}

impl Service {
    /// Runs the subcommand and reports on `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        match &self.action {
            Action::Install { no_start, command } => match command.as_slice() {
                [role, flags @ ..] if role == "etcd" => install_member(flags, !no_start, out),
                _ => install(command, !no_start, out),
            },
            Action::Uninstall {
                member: None,
                grace,
            } => uninstall(grace, out),
            Action::Uninstall { .. } => Ok(write!(out, "{}", etcdcmd::service::uninstall()?)?),
            Action::StopPods => {
                let is_root = rustix::process::geteuid().is_root();
                ensure!(is_root, "stopping pods requires root");
                shutdown::stop_pods(out)
            }
        }
    }
}

/// The config files of the installed service, if this process may read them.
pub(crate) fn config_files() -> Vec<PathBuf> {
    let is_root = rustix::process::geteuid().is_root();
    let arguments = installed()
        .ok()
        .flatten()
        .filter(|_| is_root)
        .unwrap_or_default();
    let files = arguments
        .iter()
        .filter_map(|word| word.strip_prefix("--config="));
    files.map(PathBuf::from).collect()
}

/// The arguments of the installed service.
fn installed() -> anyhow::Result<Option<Vec<String>>> {
    let path = Path::new(UNIT_DIR).join(MAIN);
    let Some(text) = read(&path)? else {
        return Ok(None);
    };
    let foreign = || {
        format!(
            "{} was not written by Pintle: remove it first",
            path.display()
        )
    };
    unit::arguments(&String::from_utf8_lossy(&text))
        .with_context(foreign)
        .map(Some)
}

fn install(command: &[OsString], starts: bool, out: &mut dyn Write) -> anyhow::Result<()> {
    check_host()?;
    let installed = installed()?;
    let plan = Plan::new(command, installed.as_deref())?;
    let program = std::env::current_exe().context("failed to find the pintle executable")?;
    let data_dir = plan::text(&plan.up.data_dir)?;
    let units = Units {
        program: plan::text(&program)?,
        arguments: &plan.arguments,
        data_dir,
    };
    let units = units.render()?;
    // Relative paths in the flags of roles must work where the service runs.
    std::env::set_current_dir("/").context("failed to change to /")?;
    plan.up.check_flags()?;
    let service = systemctl::main_pid(MAIN);
    if starts {
        if let Some(pid) = Lock::holder(&plan.up.data_dir).filter(|pid| Some(*pid) != service) {
            bail!(
                "{data_dir} is in use by another pintle (process {pid}): stop it first; its pods keep running"
            );
        }
        if service.is_none() {
            crate::running::preflight::check(&plan.up, plan.is_server)?;
        }
    }
    let units = units.map(|(name, text)| (Path::new(UNIT_DIR).join(name), Some(text.into_bytes())));
    let mut files: Vec<File> = units.into();
    files.extend(
        plan.flags
            .map(|text| (FLAGS_FILE.into(), Some(text.into_bytes()))),
    );
    let before = current(&files)?;
    let since = jiff::Timestamp::now().as_second();
    let activated = write(&files)
        .and_then(|()| systemctl::run(&["enable", "--quiet", MAIN]))
        .and_then(|()| if starts { start() } else { Ok(true) });
    let is_ready = activated.map_err(|error| {
        let cause = last_error(since).unwrap_or_else(|| format!("{error:#}"));
        match roll_back(&before, installed.is_some(), service.is_some()) {
            Ok(()) => anyhow!("the service failed to start, and its files are as before: {cause}"),
            Err(error) => {
                anyhow!("the service failed to start ({cause}), and so did the rollback: {error:#}")
            }
        }
    })?;
    ensure!(
        is_ready,
        "the service is installed and keeps trying, but is not ready after {} s: see `journalctl -u pintle`",
        START_TIMEOUT.as_secs()
    );
    match starts {
        true => writeln!(out, "Pintle is running, and starts at boot.\n")?,
        false => writeln!(
            out,
            "Pintle starts at boot, or with `systemctl restart pintle`.\n"
        )?,
    }
    writeln!(
        out,
        "    data:   {data_dir}\n    flags:  {FLAGS_FILE}\n    log:    journalctl -u pintle"
    )?;
    if plan.is_server {
        let path =
            crate::host::shell::path(&crate::state::admin_kubeconfig::path(&plan.up.data_dir));
        // `KUBECONFIG` is a list.
        if !path.contains(':') {
            writeln!(out, "\n    export KUBECONFIG={path}")?;
        }
        if path.contains(':') || crate::host::shell::is_under_sudo() {
            let pintle = crate::host::shell::sudo_pintle();
            writeln!(
                out,
                "\nFor your own user's kubectl, run `{pintle} kubeconfig --merge`."
            )?;
        }
    }
    Ok(())
}

/// Starts or restarts the service, and returns whether it has become ready in time.
fn start() -> Result<bool, osutil::systemd::Error> {
    let progress = ProgressBar::new_spinner().with_message("Waiting until Pintle is ready");
    progress.enable_steady_tick(Duration::from_millis(100));
    let started = systemctl::run_within(&["restart", MAIN], START_TIMEOUT);
    progress.finish_and_clear();
    started
}

fn roll_back(
    before: &[File],
    was_installed: bool,
    was_running: bool,
) -> Result<(), osutil::systemd::Error> {
    // These fail if the units were never loaded.
    let _ = systemctl::run(&["stop", MAIN]);
    if !was_installed {
        let _ = systemctl::run(&["disable", "--quiet", MAIN]);
    }
    write(before)?;
    if !was_installed {
        // Without its file, the unit stops no pods.
        let _ = systemctl::run(&["stop", PODS]);
        let _ = systemctl::run(&["reset-failed", MAIN]);
    }
    match was_running {
        true => systemctl::run(&["start", "--no-block", MAIN]),
        false => Ok(()),
    }
}

fn uninstall(flags: &GraceFlags, out: &mut dyn Write) -> anyhow::Result<()> {
    check_host()?;
    let Some(arguments) = installed()? else {
        return Ok(writeln!(out, "The service is not installed.")?);
    };
    // A damaged config file does not prevent the removal.
    let data_dir = Plan::new(&[], Some(&arguments))
        .ok()
        .map(|plan| plan.up.data_dir);
    systemctl::run(&["disable", "--quiet", MAIN])?;
    let data_dir = data_dir.filter(|path| crate::state::data_dir::exists(path));
    let grace = if flags.now { Grace::None } else { Grace::All };
    let order = data_dir
        .as_deref()
        .map(|it| StopOrder::with_grace(it, &grace));
    systemctl::run(&["stop", MAIN])?;
    drop(order);
    // The second unit would give the pods neither their hooks nor their whole grace periods.
    let ended = data_dir
        .as_deref()
        .map_or(Ok(()), |it| end_pods(it, &grace));
    systemctl::run(&["stop", PODS])?;
    let units = Path::new(UNIT_DIR);
    write(&[units.join(MAIN), units.join(PODS), FLAGS_FILE.into()].map(|path| (path, None)))?;
    let _ = systemctl::run(&["reset-failed", MAIN]);
    writeln!(out, "The service is removed.")?;
    ended?;
    if let Some(data_dir) = data_dir {
        writeln!(
            out,
            "The cluster's data is kept; {} deletes it.",
            crate::state::data_dir::command("down --purge", &data_dir)
        )?;
    }
    Ok(())
}

fn end_pods(data_dir: &Path, grace: &Grace) -> anyhow::Result<()> {
    let path = fs::canonicalize(data_dir)
        .with_context(|| format!("failed to find {}", data_dir.display()))?;
    let _lock = StopOrder::with_grace(&path, grace).take_over(&path)?;
    pods::end(&path, grace).map(drop)
}

/// Installs the service of a member of the store, which is independent of this one.
fn install_member(flags: &[OsString], starts: bool, out: &mut dyn Write) -> anyhow::Result<()> {
    let flags = Vec::from_iter(flags.iter().map(|it| it.to_string_lossy().into_owned()));
    let arguments = installed().ok().flatten();
    let plan = arguments.and_then(|it| Plan::new(&[], Some(&it)).ok());
    let server = plan.filter(|plan| plan.is_server);
    let reserved = server.map(|it| it.up.server.ports()).unwrap_or_default();
    Ok(write!(
        out,
        "{}",
        etcdcmd::service::install(&flags, starts, &reserved)?
    )?)
}

/// Checks that this process can manage system units.
fn check_host() -> anyhow::Result<()> {
    ensure!(
        systemctl::is_available(),
        "this machine does not run systemd: have its init system run `pintle up` or `pintle join`, and \
         `pintle service stop-pods` at shutdown"
    );
    ensure!(
        rustix::process::geteuid().is_root(),
        "managing the service requires root: run this with sudo"
    );
    Ok(())
}

/// The error with which the service has last exited, since a Unix time.
fn last_error(since: i64) -> Option<String> {
    let text = systemctl::journal(MAIN, since)?;
    let found = text.lines().rfind(|line| line.starts_with("pintle "));
    found.map(str::to_owned)
}
