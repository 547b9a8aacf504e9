//! `systemctl` and `journalctl` on a node, which has no systemd. They have the verbs, states and exit codes with which
//! Pintle's service is managed on other machines, and refuse the rest.

use std::ffi::{OsStr, OsString};
use std::io::{self, Write};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use clap::{Parser, Subcommand, ValueEnum};

use super::service::{Request, SOCKET, STATE, State, read_state, send};
use super::wait::POLL_INTERVAL;
use super::{helper, node_files, note};

/// Pintle shares the output of process 1, a file that has no path on the node.
const LOG: &str = "/proc/1/fd/1";
/// The exit code of a query about a service that is not running.
const NOT_ACTIVE: u8 = 3;
/// After this time, a start says what it may be waiting for.
const PATIENCE: Duration = Duration::from_secs(10);

/// Controls Pintle on this node of a local cluster. The node has no systemd, and no other service.
#[derive(Parser)]
#[command(name = "systemctl")]
struct Systemctl {
    #[command(subcommand)]
    verb: Verb,
    /// Do not wait for the result
    #[arg(long, global = true)]
    no_block: bool,
    /// Have `is-active` print nothing
    #[arg(long, short, global = true)]
    quiet: bool,
    #[command(flatten)]
    _display: DisplayFlags,
}

#[derive(Clone, Copy, Subcommand)]
enum Verb {
    /// Start Pintle, and wait until it is ready
    Start { unit: Unit },
    /// Stop Pintle until it is started or the node boots; its pods keep running
    Stop { unit: Unit },
    /// Stop Pintle and start it
    Restart { unit: Unit },
    /// Show its state, its config file and the end of its log
    Status { unit: Unit },
    /// Print its state in one word, and succeed if it is ready
    IsActive { unit: Unit },
    /// Not needed: Pintle always starts with the node
    Enable {
        unit: Unit,
        /// Start it
        #[arg(long)]
        now: bool,
    },
    /// Not needed: each start reads the config file
    DaemonReload,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Unit {
    #[value(alias = "pintle.service")]
    Pintle,
    #[value(alias = "kubelet.service")]
    Kubelet,
}

/// Prints what Pintle has logged since this node of a local cluster booted.
#[derive(Parser)]
#[command(name = "journalctl")]
struct Journalctl {
    /// The node's one service, by either name
    #[arg(long, short)]
    unit: Option<Unit>,
    /// Print only the last N lines
    #[arg(long, short = 'n', value_name = "N")]
    lines: Option<u64>,
    /// Go on printing new lines
    #[arg(long, short)]
    follow: bool,
    #[command(flatten)]
    _display: DisplayFlags,
}

/// Customary flags that ask for what is done anyway: no pager, whole lines, this boot, up to the end.
#[derive(clap::Args)]
struct DisplayFlags {
    #[arg(long = "no-pager", short = 'l', short_aliases = ['b', 'e', 'x'], aliases = ["full", "boot"])]
    #[arg(global = true, hide = true, action = clap::ArgAction::Count)]
    _count: u8,
}

/// Runs the command that has the name `called`, if there is one.
pub(crate) fn run(called: &OsStr, arguments: &[OsString]) -> Option<ExitCode> {
    let name = called.to_str()?;
    let done = match name {
        "systemctl" => Systemctl::parse_from(arguments).run(&mut io::stdout()),
        "journalctl" => Journalctl::parse_from(arguments).run(),
        _ => return None,
    };
    Some(done.unwrap_or_else(|error| {
        note(&format!("{name}: {error:#}"));
        ExitCode::FAILURE
    }))
}

impl Systemctl {
    fn run(&self, out: &mut dyn Write) -> anyhow::Result<ExitCode> {
        let state = current_state()?;
        match self.verb {
            Verb::Start { unit } | Verb::Enable { unit, now: true } => {
                self.change(unit, &[Request::Start])
            }
            Verb::Stop { unit } => self.change(unit, &[Request::Stop]),
            Verb::Restart { unit } => self.change(unit, &[Request::Stop, Request::Start]),
            Verb::Status { unit } => {
                unit.explain();
                writeln!(out, "pintle.service - Pintle")?;
                writeln!(out, "     Active: {} ({})", activity(state), detail(state))?;
                writeln!(out, "     Config: {}\n", node_files::CONFIG)?;
                tail("10").status().context("failed to run tail")?;
                Ok(exit_code(state))
            }
            Verb::IsActive { unit } => {
                if !self.quiet {
                    unit.explain();
                    writeln!(out, "{}", activity(state))?;
                }
                Ok(exit_code(state))
            }
            Verb::Enable { now: false, .. } | Verb::DaemonReload => Ok(ExitCode::SUCCESS),
        }
    }

    fn change(&self, unit: Unit, requests: &[Request]) -> anyhow::Result<ExitCode> {
        unit.explain();
        for request in requests {
            send(Path::new(SOCKET), *request).context("failed to reach the node's process 1")?;
        }
        match requests.last() {
            _ if self.no_block => {}
            Some(Request::Start) => await_start()?,
            _ => await_stop()?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl Journalctl {
    fn run(&self) -> anyhow::Result<ExitCode> {
        current_state()?;
        if let Some(unit) = self.unit {
            unit.explain();
        }
        let lines = match self.lines {
            Some(count) => count.to_string(),
            None if self.follow => "10".to_owned(),
            None => "+1".to_owned(),
        };
        let error = tail(&lines).args(self.follow.then_some("-f")).exec();
        Err(error).context("failed to run tail")
    }
}

impl Unit {
    fn explain(self) {
        if self == Self::Kubelet {
            note("The kubelet is part of pintle.service, as is the control plane on a server.");
        }
    }
}

fn current_state() -> anyhow::Result<State> {
    read_state(Path::new(STATE)).context("this works only for root on a node of a local cluster")
}

fn await_start() -> anyhow::Result<()> {
    let mut hint_at = Some(Instant::now() + PATIENCE);
    loop {
        match current_state()? {
            State::Running => return Ok(()),
            State::Stopped => bail!("another command has stopped Pintle"),
            State::Failed => {
                let log = std::fs::read(LOG).context("failed to read the log")?;
                let cause = helper::last_error(&log);
                bail!("Pintle failed to start, and keeps trying: {cause}");
            }
            State::Starting | State::Stopping | State::Restarting => {}
        }
        if hint_at.take_if(|it| *it <= Instant::now()).is_some() {
            note("Pintle needs a majority of the servers to get ready. Ctrl-C leaves it starting.");
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn await_stop() -> anyhow::Result<()> {
    loop {
        match current_state()? {
            State::Stopped => return Ok(()),
            State::Stopping => std::thread::sleep(POLL_INTERVAL),
            _ => bail!("another command has started Pintle"),
        }
    }
}

fn tail(lines: &str) -> Command {
    let mut command = Command::new("tail");
    command.args(["-n", lines, LOG]);
    command
}

fn exit_code(state: State) -> ExitCode {
    if state == State::Running {
        ExitCode::SUCCESS
    } else {
        ExitCode::from(NOT_ACTIVE)
    }
}

fn activity(state: State) -> &'static str {
    match state {
        State::Starting | State::Restarting | State::Failed => "activating",
        State::Running => "active",
        State::Stopping => "deactivating",
        State::Stopped => "inactive",
    }
}

fn detail(state: State) -> &'static str {
    match state {
        State::Starting => "start",
        State::Restarting | State::Failed => "auto-restart",
        State::Running => "running",
        State::Stopping => "stop-sigterm",
        State::Stopped => "dead",
    }
}
