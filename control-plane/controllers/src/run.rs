//! Entry point of `kube-controller-manager`: parses the flags, serves health checks and metrics, runs leader election
//! and starts the controllers.

mod account;

use std::ffi::OsString;
use std::io::Write as _;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{anyhow, bail};
use kube::Config;
use reconcile::election::Election;
use reconcile::process::{self, Failure};
use reconcile::{Controller, supervise};
use tokio_util::sync::CancellationToken;
use unenforced::Warnings;

use crate::Settings;
use crate::all::all_with;
use crate::bootstrap_signer::BootstrapSigner;
use crate::certificates::Signer;
use crate::flags::{Flags, Options, ignored, names};
use crate::node_ipam::Range;
use crate::node_lifecycle::{self, zones::Rates};
use crate::service_account_token::{self, ServiceAccountTokens};
use crate::token_cleaner::TokenCleaner;

/// The default of `--secure-port`.
const SECURE_PORT: u16 = 10257;

/// Runs the command; the first argument is the name of the program.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let (options, warnings) = match parse(arguments) {
        Ok(parsed) => parsed,
        Err(error) => {
            let is_help = !error.use_stderr();
            // A failure to print cannot be reported.
            let _ = error.print();
            return ExitCode::from(u8::from(!is_help));
        }
    };
    if options
        .flags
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
    options.logging.apply();
    process::log(options.flags.v);
    warnings.log();
    process::run(|stop| lead(&options, stop))
}

/// Parses and checks a command line for a program that embeds the controllers. Starts and logs nothing.
///
/// # Errors
///
/// A flag is unknown or invalid, or a file is unreadable.
pub fn configure(arguments: Vec<String>) -> anyhow::Result<(Settings, Flags, Warnings)> {
    let (options, warnings) = parse(arguments)?;
    let settings = settings(&options)?;
    Ok((settings, options.flags, warnings))
}

fn parse(arguments: Vec<impl Into<OsString> + Clone>) -> Result<(Options, Warnings), clap::Error> {
    let rules = serving::flags::rules(ignored::RULES);
    let (options, mut warnings) = unenforced::parse::<Options>(arguments, &rules)?;
    names::check(&options.flags, &mut warnings);
    options.serving.check(&mut warnings);
    Ok((options, warnings))
}

/// Runs the controllers, after winning the leader election if that is enabled, until `stop`.
async fn lead(options: &Options, stop: CancellationToken) -> Result<(), Failure> {
    let flags = &options.flags;
    let settings = settings(options)?;
    let config = connection(flags).await?;
    let client = reconcile::client::connect(config.clone())?;
    let (config, client) = (&config, &client);
    let key_file = flags.service_account_private_key_file.as_deref();
    let key_file = key_file.filter(|_| flags.is_enabled(service_account_token::NAME));
    let tokens = key_file.map(|path| ServiceAccountTokens::new(path, &settings.root_ca));
    let tokens = tokens.transpose()?;
    let component = "kube-controller-manager";
    let _server = serving::secure::start(&options.serving, component, SECURE_PORT, &stop).await?;
    let work = |stop: CancellationToken| async move {
        let mut running = tokio::task::JoinSet::new();
        if let Some(tokens) = tokens {
            let token_controllers: Vec<Arc<dyn Controller>> = vec![Arc::new(tokens)];
            running.spawn(supervise(token_controllers, client.clone(), stop.clone()));
        }
        let mut all = all_with(settings, flags.is_enabled(names::CSR_APPROVING));
        all.push(("bootstrap-signer", Arc::new(BootstrapSigner)));
        all.push(("token-cleaner", Arc::new(TokenCleaner)));
        for (account, one) in all {
            if !flags.is_enabled(one.name()) {
                continue;
            }
            let client = if flags.use_service_account_credentials {
                account::client(config, client, account)
            } else {
                client.clone()
            };
            let token_controllers: Vec<Arc<dyn Controller>> = vec![one];
            running.spawn(supervise(token_controllers, client, stop.clone()));
        }
        while running.join_next().await.is_some() {}
    };
    if !flags.leader_elect {
        work(stop).await;
        return Ok(());
    }
    let host = osutil::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let identity = format!("{}_{:032x}", host.trim(), rand::random::<u128>());
    let election = Election {
        lease_duration: flags.leader_elect_lease_duration,
        renew_deadline: flags.leader_elect_renew_deadline,
        retry_period: flags.leader_elect_retry_period,
        ..Election::new(
            &*flags.leader_elect_resource_namespace,
            &*flags.leader_elect_resource_name,
            identity,
        )
    };
    if election.run(client, &stop, work).await {
        // The process rejoins the election when its supervisor restarts it.
        return Err("leaderelection lost".into());
    }
    Ok(())
}

/// The client configuration, without read and write timeouts because watches may be idle for long.
async fn connection(flags: &Flags) -> Result<Config, Failure> {
    let mut config = match &flags.kubeconfig {
        Some(path) => {
            let file = reconcile::client::read_kubeconfig(path)?;
            reconcile::client::config(file).await?
        }
        None => Config::incluster()?,
    };
    if let Some(master) = &flags.master {
        config.cluster_url = master.parse()?;
    }
    config.read_timeout = None;
    config.write_timeout = None;
    reconcile::client::set_user_agent(&mut config, "kube-controller-manager");
    Ok(config)
}

fn settings(options: &Options) -> anyhow::Result<Settings> {
    let flags = &options.flags;
    let root_ca = match &flags.root_ca_file {
        Some(path) => osutil::fs::read_to_string(path)
            .map_err(|error| anyhow!("--root-ca-file {}: {error}", path.display()))?,
        None => String::new(),
    };
    let mut cluster_cidrs = Vec::new();
    for text in flags
        .cluster_cidr
        .iter()
        .filter(|_| flags.allocate_node_cidrs)
    {
        let mut range =
            Range::undivided(text).ok_or_else(|| anyhow!("--cluster-cidr: invalid CIDR {text}"))?;
        if cluster_cidrs
            .iter()
            .any(|it: &Range| it.is_ipv4() == range.is_ipv4())
        {
            bail!("--cluster-cidr: {text} is a second CIDR of its IP family");
        }
        for services in options
            .service_cluster_ip_range
            .iter()
            .filter(|it| !it.is_empty())
        {
            range = range
                .without(services)
                .map_err(|error| anyhow!("--service-cluster-ip-range: {error}"))?;
        }
        let (of_family, default) = if range.is_ipv4() {
            (flags.node_cidr_mask_size_ipv4, 24)
        } else {
            (flags.node_cidr_mask_size_ipv6, 64)
        };
        let divided =
            range.with_node_mask(of_family.or(flags.node_cidr_mask_size).unwrap_or(default));
        cluster_cidrs.push(divided.map_err(|error| anyhow!("--cluster-cidr: {text}: {error}"))?);
    }
    let signer = flags
        .cluster_signing_cert_file
        .clone()
        .zip(flags.cluster_signing_key_file.clone())
        .filter(|_| flags.is_enabled(names::CSR_SIGNING));
    Ok(Settings {
        root_ca,
        cluster_cidrs,
        nodes: node_lifecycle::Settings {
            period: flags.node_monitor_period,
            grace: flags.node_monitor_grace_period,
            startup_grace: flags.node_startup_grace_period,
            rates: Rates {
                normal: flags.node_eviction_rate,
                reduced: flags.secondary_node_eviction_rate,
                large: flags.large_cluster_size_threshold,
                threshold: flags.unhealthy_zone_threshold,
            },
        },
        terminated_pods: flags.terminated_pod_gc_threshold,
        signer: signer.map(|(certificate, key)| Signer {
            certificate,
            key,
            duration: flags.cluster_signing_duration,
        }),
        ..Settings::default()
    })
}
