//! Runs this command again as root, through sudo.
//!
//! ```text
//! pintle cluster list ── sudo ── pintle cluster --caller=PID list ─(exec)─▶ pintle cluster list
//! ```
//!
//! sudo drops the environment, and logs its arguments and each variable that it is told to keep. A proxy's URL may hold a
//! password, so only a PID is passed: root reads the variables from the waiting process.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::{env, io};

use anyhow::Context as _;
use rustix::process::{Pid, getpgrp};

use super::caller::{Caller, PROCESS_VARIABLE};
use super::container::init;

/// It follows the command's first word, so that a sudoers rule for `pintle cluster *` matches.
const FLAG: &str = "--caller=";
const FLAG_POSITION: usize = 2;
/// The caller's variables that root's process gets, in either case. `HOME` and `PATH` stay root's.
const KEPT: [&str; 8] = [
    "CONTAINER_HOST",
    "KUBECONFIG",
    "NO_COLOR",
    "PINTLE_CLUSTER_DIR",
    "PINTLE_STOP_NOW",
    "REGISTRY_AUTH_FILE",
    "RUST_BACKTRACE",
    "RUST_LOG",
];
const KEPT_PREFIXES: [&str; 3] = ["AWS_", "DOCKER_", "SSL_CERT_"];
const KEPT_SUFFIX: &str = "_PROXY";

/// Why the command has not run as root.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(
        "local clusters require root: run this as root, or use `pintle rootless up`; failed to run sudo"
    )]
    Start(#[source] io::Error),
    #[error(
        "local clusters require root, and sudo has no terminal to ask for a password: run this in a terminal or \
         as root, or set SUDO_ASKPASS"
    )]
    NoTerminal,
}

/// Runs this process's command line as root, and returns its exit code.
pub(crate) fn run_again() -> anyhow::Result<ExitCode> {
    let program = env::current_exe().context("failed to find this binary")?;
    let asking = way_to_ask("Local clusters need root.");
    let mut arguments: Vec<OsString> = env::args_os().collect();
    for argument in arguments.iter_mut().take_while(|it| *it != "--") {
        *argument = with_own_descriptor(argument);
    }
    let flag = format!("{FLAG}{}", std::process::id());
    arguments.insert(FLAG_POSITION, flag.into());
    let mut command = sudo(asking.as_deref(), &program);
    command.args(&arguments[1..]);
    let code = init::stand_in_for(|| {
        let child = command.spawn().map_err(Error::Start)?;
        Ok(vec![Pid::from_child(&child)])
    })?;
    if code == ExitCode::FAILURE && asking.is_none() && is_refused(&program, &arguments[1]) {
        return Err(Error::NoTerminal.into());
    }
    Ok(code)
}

/// In the process that [`run_again`] has started, executes the command with the caller's variables. Any other goes on.
pub(crate) fn restore_environment(arguments: &[OsString]) -> anyhow::Result<()> {
    let flag = arguments.get(FLAG_POSITION).and_then(|it| it.to_str());
    let Some(pid) = flag.and_then(|it| it.strip_prefix(FLAG)?.parse::<u32>().ok()) else {
        return Ok(());
    };
    let caller = Caller::of_process(pid).with_context(|| {
        format!("failed to read the environment of process {pid}; run the command with `sudo -E`")
    })?;
    let variables = caller.environment.iter().flatten();
    let mut command = init::pintle(arguments[1..FLAG_POSITION].iter().cloned());
    command.args(&arguments[FLAG_POSITION + 1..]);
    command.envs(variables.filter(|(name, _)| is_kept(name)));
    command.env(PROCESS_VARIABLE, pid.to_string());
    Err(command.exec()).context("failed to execute pintle again")
}

/// This program as root, for the caller's arguments. The prompt for a password begins with `reason`.
pub(crate) fn pintle(reason: &str) -> anyhow::Result<Command> {
    let program = env::current_exe().context("failed to find this binary")?;
    Ok(sudo(way_to_ask(reason).as_deref(), &program))
}

fn sudo(asking: Option<&str>, program: &Path) -> Command {
    let mut command = Command::new("sudo");
    command.args([asking.unwrap_or("--non-interactive"), "--"]);
    command.arg(program);
    command
}

/// The flag with which sudo can ask for a password. In a background job, the question would suspend it.
fn way_to_ask(reason: &str) -> Option<String> {
    let is_in_foreground = File::open("/dev/tty")
        .is_ok_and(|terminal| rustix::termios::tcgetpgrp(terminal) == Ok(getpgrp()));
    if is_in_foreground {
        return Some(format!("--prompt={reason} [sudo] password for %p: "));
    }
    let helper = env::var_os("SUDO_ASKPASS").filter(|path| !path.is_empty());
    helper.map(|_| "--askpass".to_owned())
}

/// Whether a failure was sudo's own, which has the same exit code as the command's.
fn is_refused(program: &Path, first_word: &OsStr) -> bool {
    let mut probe = sudo(None, program);
    probe.arg(first_word).arg("--help").stdin(Stdio::null());
    probe.output().is_ok_and(|ended| !ended.status.success())
}

/// sudo closes the descriptor behind a shell's `<(…)`, so root opens that of this process.
fn with_own_descriptor(argument: &OsStr) -> OsString {
    let text = argument.to_str().unwrap_or_default();
    for directory in ["/dev/fd/", "/proc/self/fd/"] {
        if let Some((flag, number)) = text.split_once(directory)
            && (flag.is_empty() || flag.ends_with('='))
            && number.parse::<u32>().is_ok_and(|number| number > 2)
        {
            return format!("{flag}/proc/{}/fd/{number}", std::process::id()).into();
        }
    }
    argument.to_owned()
}

fn is_kept(name: &OsStr) -> bool {
    let name = name.to_string_lossy().to_uppercase();
    KEPT.contains(&name.as_str())
        || KEPT_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        || name.ends_with(KEPT_SUFFIX)
}
