//! Entry point of `kube-scheduler`: parses the flags and the configuration, runs leader election and the scheduler.

#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::io::Write as _;
use std::process::ExitCode;
use std::sync::Arc;

use gocompat::duration;
use reconcile::election::Election;
use reconcile::process::{self, Failure};
use reconcile::{Controller, supervise};
use tokio_util::sync::CancellationToken;
use unenforced::Warnings;

use crate::Scheduler;
use crate::config::{Config, ConfigError, LeaderElection, Loaded};
use crate::flags::{Flags, RULES};

/// The default of `--secure-port`.
const SECURE_PORT: u16 = 10259;

/// Runs the command; the first argument is the name of the program.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let (flags, warnings) =
        match unenforced::parse::<Flags>(arguments, &serving::flags::rules(&RULES)) {
            Ok(parsed) => parsed,
            Err(error) => {
                let is_help = !error.use_stderr();
                // A failure to print cannot be reported.
                let _ = error.print();
                return ExitCode::from(u8::from(!is_help));
            }
        };
    if flags
        .version
        .as_ref()
        .is_some_and(|wanted| wanted != "false")
    {
        let _ = writeln!(
            std::io::stdout(),
            "Kubernetes {}",
            api::version::GIT_VERSION
        );
        return ExitCode::SUCCESS;
    }
    flags.logging.apply();
    process::log(flags.v.max(1));
    process::run(|stop| schedule(flags, warnings, stop))
}

/// Parses and checks a command line, and its config file, for a program that embeds the scheduler. Starts and logs
/// nothing.
///
/// # Errors
///
/// A flag or the config file is invalid.
pub fn configure(arguments: Vec<String>) -> anyhow::Result<(Scheduler, Warnings)> {
    let rules = serving::flags::rules(&RULES);
    let (mut flags, mut warnings) = unenforced::parse::<Flags>(arguments, &rules)?;
    let config = load(&mut flags, &mut warnings)?;
    Ok((Scheduler { config }, warnings))
}

/// Reads the config file, if any, and merges its election settings into the flags.
fn load(flags: &mut Flags, warnings: &mut Warnings) -> Result<Config, ConfigError> {
    let loaded = match &flags.config {
        Some(path) => Loaded::open(path)?,
        None => Loaded::default(),
    };
    let config = loaded.config;
    warnings.extend(&loaded.warnings);
    if config.kubeconfig.is_some() {
        warnings.add_given(
            "kubeconfig",
            "clientConnection.kubeconfig of the config file is used",
        );
    }
    merge_election(flags, loaded.election, warnings);
    flags.serving.check(warnings);
    Ok(config)
}

async fn schedule(
    mut flags: Flags,
    mut warnings: Warnings,
    stop: CancellationToken,
) -> Result<(), Failure> {
    let config = load(&mut flags, &mut warnings)?;
    warnings.log();
    let of_file = config.kubeconfig.as_ref().map(Into::into);
    let kubeconfig = of_file.or_else(|| flags.kubeconfig.clone());
    let client = process::client_of(
        "kube-scheduler",
        kubeconfig.as_deref(),
        flags.master.as_deref(),
    )
    .await?;
    let _server =
        serving::secure::start(&flags.serving, "kube-scheduler", SECURE_PORT, &stop).await?;
    let elects = flags.leader_elect.or(config.elects).unwrap_or(true);
    let scheduler: Arc<dyn Controller> = Arc::new(Scheduler { config });
    if !elects {
        supervise(vec![scheduler], client, stop).await;
        return Ok(());
    }
    let election = election(&flags)?;
    let leading = client.clone();
    let lost = election
        .run(&client, &stop, |term| {
            supervise(vec![scheduler], leading, term)
        })
        .await;
    if lost {
        Err("leaderelection lost".into())
    } else {
        Ok(())
    }
}

/// Takes from the config file the election settings that the command line does not give.
fn merge_election(flags: &mut Flags, file: LeaderElection, warnings: &mut Warnings) {
    for (name, field, value, target) in [
        (
            "lease-duration",
            "leaseDuration",
            file.lease_duration,
            &mut flags.leader_elect_lease_duration,
        ),
        (
            "renew-deadline",
            "renewDeadline",
            file.renew_deadline,
            &mut flags.leader_elect_renew_deadline,
        ),
        (
            "retry-period",
            "retryPeriod",
            file.retry_period,
            &mut flags.leader_elect_retry_period,
        ),
        (
            "resource-name",
            "resourceName",
            file.resource_name,
            &mut flags.leader_elect_resource_name,
        ),
        (
            "resource-namespace",
            "resourceNamespace",
            file.resource_namespace,
            &mut flags.leader_elect_resource_namespace,
        ),
    ] {
        let is_unset = value.is_null() || value == "" || value == "0s";
        if is_unset || warnings.is_given(&format!("leader-elect-{name}")) {
            continue;
        }
        match value.as_str() {
            Some(text)
                if name.starts_with("resource") || duration::parse_non_negative(text).is_ok() =>
            {
                text.clone_into(target)
            }
            _ => warnings.add_field(
                format_args!("leaderElection.{field}"),
                format_args!("{value} is invalid, so {target} is used"),
            ),
        }
    }
}

fn election(flags: &Flags) -> Result<Election, Failure> {
    let host = rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned();
    let identity = format!("{host}_{:032x}", rand::random::<u128>());
    let mut election = Election::new(
        &flags.leader_elect_resource_namespace,
        &flags.leader_elect_resource_name,
        identity,
    );
    election.lease_duration = duration::parse_non_negative(&flags.leader_elect_lease_duration)?;
    election.renew_deadline = duration::parse_non_negative(&flags.leader_elect_renew_deadline)?;
    election.retry_period = duration::parse_non_negative(&flags.leader_elect_retry_period)?;
    Ok(election)
}
