//! Command-line parsing and startup of `etcd gateway` and `etcd grpc-proxy`.

use std::fmt::Display;
use std::io::Write as _;
use std::process::ExitCode;

use clap::{ArgAction, CommandFactory as _, Parser, Subcommand};
use store::config::{LogConfig, LogLevel};
use store::logging::{self, Json};
use unenforced::{Rule, no_effect};

use crate::grpc::Flags as ProxyFlags;
use crate::tcp::Flags as GatewayFlags;
use crate::{grpc, tcp};

/// The flags that have no effect.
#[rustfmt::skip]
const RULES: [Rule; 3] = [
    no_effect("permit-without-stream", "members are pinged only while a request is open"),
    no_effect("enable-pprof", "/debug/pprof is not served"),
    no_effect("grpc-keepalive-min-time", "a client that pings more often is not disconnected"),
];

/// Proxies that run in front of an etcd cluster
#[derive(Parser)]
// As in etcd, the last of a repeated flag counts, and lists add up.
#[command(name = "etcd", disable_version_flag = true, args_override_self = true)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Forward TCP connections to the members of a cluster
    Gateway {
        #[command(subcommand)]
        start: Start,
        #[command(flatten)]
        flags: Box<GatewayFlags>,
    },
    /// Serve the v3 API in front of a cluster, caching reads and coalescing watches and lease renewals
    GrpcProxy {
        #[command(subcommand)]
        start: Start,
        #[command(flatten)]
        flags: Box<ProxyFlags>,
    },
}

/// The only action of both proxies. Flags may precede or follow it.
#[derive(Subcommand)]
enum Start {
    /// Run in the foreground until terminated
    Start,
}

/// Runs the command line. A usage error exits with code 1, as with cobra.
pub(crate) fn run(arguments: &[String]) -> ExitCode {
    let (cli, mut warnings) = match unenforced::parse::<Cli>(normalized(arguments), &RULES) {
        Ok(parsed) => parsed,
        Err(error) if error.use_stderr() => return fail(error.render()),
        Err(help) => {
            // A closed output stream is ignored.
            let _ = write!(std::io::stdout(), "{}", help.render());
            return ExitCode::SUCCESS;
        }
    };
    let is_debug = matches!(&cli.command, Command::GrpcProxy { flags, .. } if flags.debug);
    let log = LogConfig {
        level: if is_debug {
            LogLevel::Debug
        } else {
            LogLevel::Info
        },
        ..LogConfig::default()
    };
    if let Err(error) = logging::install(&log) {
        return fail(error);
    }
    match &cli.command {
        Command::Gateway { .. } if !warnings.is_given("discovery-srv") => warnings.add_given(
            "trusted-ca-file",
            "the gateway does not terminate TLS; the file only verifies members that --discovery-srv finds",
        ),
        Command::Gateway { .. } => {}
        Command::GrpcProxy { flags, .. } => flags.warn_of_unused(&mut warnings),
    }
    if !warnings.is_given("discovery-srv") {
        warnings.add_given(
            "discovery-srv-name insecure-discovery",
            "without --discovery-srv the members are those of --endpoints",
        );
    }
    warnings.log();
    let runtime = match tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => return fail(error),
    };
    let outcome = match cli.command {
        Command::Gateway { flags, start } => {
            let Start::Start = start;
            tracing::info!(args = ?Json(arguments), "Running: ");
            runtime.block_on(tcp::start(*flags))
        }
        Command::GrpcProxy { flags, start } => {
            let Start::Start = start;
            runtime.block_on(grpc::start(*flags))
        }
    };
    // The remaining tasks have no clients, so do not wait for them.
    runtime.shutdown_background();
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => fail(why),
    }
}

/// Rewrites what Go's flag parser takes and clap does not: a switch with a value, which overrides earlier ones.
fn normalized(arguments: &[String]) -> Vec<String> {
    let command = Cli::command();
    let flags = command
        .get_subcommands()
        .flat_map(clap::Command::get_arguments);
    let switches = flags.filter(|flag| matches!(flag.get_action(), ArgAction::SetTrue));
    let switches = switches.filter_map(|flag| Some(format!("--{}", flag.get_long()?)));
    let switches: Vec<String> = switches.collect();
    let mut normalized = Vec::new();
    for argument in arguments {
        let switch = argument.split_once('=');
        match switch.filter(|(name, _)| switches.iter().any(|switch| switch == name)) {
            Some((name, "1" | "t" | "T" | "true" | "True" | "TRUE")) => {
                normalized.push(name.to_owned());
            }
            Some((name, "0" | "f" | "F" | "false" | "False" | "FALSE")) => {
                normalized.retain(|earlier| earlier != name);
            }
            _ => normalized.push(argument.clone()),
        }
    }
    normalized
}

fn fail(why: impl Display) -> ExitCode {
    // If stderr is closed, the exit code still reports the failure.
    let _ = writeln!(std::io::stderr(), "{}", why.to_string().trim_end());
    ExitCode::FAILURE
}
