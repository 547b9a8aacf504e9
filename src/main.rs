//! The `pintle` multi-call binary: dispatches to a role (`etcd`, `kube-apiserver`, `kubelet`, …) or a subcommand.
//!
//! The role is chosen by the first argument (`pintle etcd …`) or by `argv[0]` (`etcd …`, through a symlink that
//! `pintle install` creates), so that test harnesses that expect the etcd and Kubernetes binaries find them.

// The layers: each uses only those after it, which `cargo xtask structure` checks.
mod commands;

mod local_cluster;

mod running;

mod operations;

mod state;

mod clients;

mod host;

use std::ffi::{OsStr, OsString};
use std::io::{IsTerminal as _, Write};
use std::path::Path;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use commands::cluster::fallback::{self, Next};
use commands::{
    cluster, completion, doctor, down, help, image, import, install, join, keys, kubeconfig,
    kubectl, other_tools, rootless, server, service, snapshot, status, token, up, upgrade, version,
    volume,
};
use host::{container, sudo};
use running::local_node::daemons;
use running::locate::{self, Invocation, Location};
use running::{roles, systemd, up_flags};
use state::config;

#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: allocator::Jemalloc = allocator::Jemalloc;

/// An etcd-compatible, Raft-replicated key-value store with Kubernetes on top, in one binary.
///
/// Without a command, runs `up`.
#[derive(Parser)]
#[command(name = "pintle", version, args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    up: up_flags::UpFlags,
}

#[derive(Subcommand)]
enum Command {
    /// Create a symlink to this binary for each role (etcd, kubelet, ...)
    Install(install::Install),
    /// Run a complete Kubernetes cluster in one process
    Up(up_flags::UpFlags),
    /// Create and manage named clusters of several nodes on this machine
    Cluster(cluster::Clusters),
    /// Join this machine to a cluster, as a node or a further server
    Join(join::Join),
    /// Create, list and revoke the tokens with which machines join
    Token(token::Tokens),
    /// Rotate the CAs and the service account key
    Keys(keys::Keys),
    /// List, remove and reset servers, or recover from a lost quorum
    Server(server::Server),
    /// Install or remove the systemd service that runs `up`, `join` or `etcd`
    Service(service::Service),
    /// Show the servers, nodes, certificates and last backup
    Status(status::Status),
    /// Check whether this machine can run Pintle, and what to do if not
    Doctor(doctor::Doctor),
    /// Stop a running `up` or `join` and all of its pods
    Down(down::Down),
    /// List, import, pull and remove the images of this machine's node
    Image(image::Image),
    /// Back up the cluster, and restore a snapshot or a point in time
    Snapshot(snapshot::Snapshot),
    /// List, export, import, restore and delete this node's volumes
    Volume(volume::Volume),
    /// Replace this machine's binary under running pods, or roll that back
    Upgrade(upgrade::Upgrade),
    /// Take over a kubeadm cluster from its etcd data and PKI
    Import(import::Import),
    /// Run `up` and the commands for its node as an ordinary user, in a user namespace
    Rootless(rootless::Rootless),
    /// Print the administrator's kubeconfig, or merge it into yours
    Kubeconfig(kubeconfig::Kubeconfig),
    /// Run kubectl on this machine's cluster, and download it if it is missing
    Kubectl(kubectl::Kubectl),
    /// Print a shell's completion script
    Completion(completion::Completion),
    /// Print the versions of Pintle and of the APIs that it serves
    Version(version::Version),
}

fn main() -> ExitCode {
    faults::install_hook();
    osutil::open_files::raise_limit();
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    let called = arguments
        .first()
        .and_then(|name| Path::new(name).file_name());
    if let Some(role) = called.and_then(find_role) {
        return role.run(arguments);
    }
    if let Some(code) = called.and_then(|it| local_cluster::systemctl::run(it, &arguments)) {
        return code;
    }
    if let Some(role) = arguments.get(1).and_then(|name| find_role(name)) {
        arguments.remove(0);
        return role.run(arguments);
    }
    let matches = match parse_and_locate(arguments) {
        Ok(matches) => matches,
        Err(code) => return code,
    };
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    match cli.command.unwrap_or(Command::Up(cli.up)) {
        Command::Up(_) | Command::Join(_) if container::init::is_first() => {
            let again = container::init::pintle(std::env::args_os().skip(1));
            container::init::run(again).unwrap_or_else(|error| end("init", Err(error)))
        }
        Command::Rootless(it) => {
            run_rootless(&it).unwrap_or_else(|error| end("rootless", Err(error)))
        }
        Command::Up(up) => up::run(&up),
        Command::Install(install) => end("install", install.run(&mut std::io::stdout())),
        Command::Cluster(cluster) => cluster
            .run(&mut std::io::stdout())
            .unwrap_or_else(|error| end("cluster", Err(error))),
        Command::Join(join) => end("join", join.run(&mut std::io::stdout())),
        Command::Token(token) => end("token", token.run(&mut std::io::stdout())),
        Command::Keys(keys) => end("keys", keys.run(&mut std::io::stdout())),
        Command::Server(server) => end("server", server.run(&mut std::io::stdout())),
        Command::Service(service) => end("service", service.run(&mut std::io::stdout())),
        Command::Status(status) => end("status", status.run(&mut std::io::stdout())),
        Command::Doctor(doctor) => end("doctor", doctor.run(&mut std::io::stdout())),
        Command::Down(down) => end("down", down.run(&mut std::io::stdout())),
        Command::Snapshot(snapshot) => end("snapshot", snapshot.run(&mut std::io::stdout())),
        Command::Volume(volume) => end("volume", volume.run(&mut std::io::stdout())),
        Command::Upgrade(upgrade) => end("upgrade", upgrade.run(&mut std::io::stdout())),
        Command::Import(import) => end("import", import.run(&mut std::io::stdout())),
        Command::Image(image) => end("image", image.run(&mut std::io::stdout())),
        Command::Kubeconfig(it) => end("kubeconfig", it.run(&mut std::io::stdout())),
        Command::Kubectl(it) => end("kubectl", it.run(&Invocation::of(&matches))),
        Command::Completion(it) => end("completion", it.run(command(), &mut std::io::stdout())),
        Command::Version(version) => {
            let command = Cli::command();
            let own = command.get_version().unwrap_or_default();
            end("version", version.run(own, &mut std::io::stdout()))
        }
    }
}

/// The table of roles is below the node, whose image has them, so the node's own process for DNS and the gateway is not in it.
fn find_role(name: &OsStr) -> Option<&'static roles::Role> {
    const DAEMON: roles::Role = roles::without_thread(daemons::ROLE, daemons::run);
    roles::find(name).or((name == daemons::ROLE).then_some(&DAEMON))
}

/// Reads the command line that follows `rootless`, so that a mistake in it is reported before namespaces are made.
fn run_rootless(rootless: &rootless::Rootless) -> anyhow::Result<ExitCode> {
    use rootless::Purpose;
    let (command, arguments) = configure([&["pintle".into()], &rootless.command[..]].concat())?;
    let cli = Cli::from_arg_matches(&command.get_matches_from(arguments))?;
    rootless.run(match cli.command.unwrap_or(Command::Up(cli.up)) {
        Command::Up(up) => Purpose::Up {
            api_port: up.server.api_port,
        },
        Command::Cluster(_)
        | Command::Kubectl(_)
        | Command::Join(_)
        | Command::Service(_)
        | Command::Rootless(_) => Purpose::Unsupported,
        _ => Purpose::Other,
    })
}

/// The definition of the command line.
fn command() -> clap::Command {
    let command = Cli::command().mut_subcommands(|subcommand| match subcommand.get_name() {
        "doctor" => doctor::hide_unused_flags(subcommand),
        _ => subcommand,
    });
    config::with_flag(command)
}

/// The command and its arguments, with the config files applied.
fn configure(arguments: Vec<OsString>) -> anyhow::Result<(clap::Command, Vec<OsString>)> {
    sudo::restore_environment(&arguments)?;
    systemd::notify::take_socket().context("failed to execute pintle again")?;
    config::apply(help::arrange(command()), arguments, service::config_files)
}

/// Reads the command line and the config files, and finds the cluster. Exits after printing help or a usage error.
/// Returns an exit code if it has printed another error, or if another process has run the command.
fn parse_and_locate(arguments: Vec<OsString>) -> Result<clap::ArgMatches, ExitCode> {
    let (command, arguments) = configure(arguments).map_err(|error| {
        let _ = writeln!(std::io::stderr(), "pintle: {error:#}");
        ExitCode::from(2)
    })?;
    let parsed = command.clone().try_get_matches_from(&arguments);
    let matches = parsed.unwrap_or_else(|error| other_tools::with_tip(error, &arguments).exit());
    let name = matches.subcommand_name().unwrap_or("up");
    // It only needs credentials, which it finds by itself.
    if name == "kubectl" {
        return Ok(matches);
    }
    let invocation = Invocation::of(&matches);
    if let Some(path) = invocation.named_directory() {
        state::data_dir::HERE.set(path);
    }
    let next = direct(&invocation, arguments);
    match next.map_err(|error| end(name, Err(error)))? {
        Next::Unchanged => Ok(matches),
        Next::Exit(code) => Err(code),
        Next::Run {
            arguments,
            data_dir,
        } => Ok(locate::with_default(command, &data_dir).get_matches_from(arguments)),
    }
}

/// Directs a command to the cluster that it acts on.
fn direct(invocation: &Invocation, mut arguments: Vec<OsString>) -> anyhow::Result<Next> {
    match locate::cluster(invocation, local_cluster::current::is_running)? {
        Location::Directory(data_dir) => {
            if std::io::stderr().is_terminal() {
                let shown = data_dir.display();
                let _ = writeln!(std::io::stderr(), "Using the cluster in {shown}");
            }
            Ok(Next::Run {
                arguments,
                data_dir,
            })
        }
        Location::Rootless => {
            let rootless = rootless::Rootless::of(arguments.split_off(1));
            rootless.run(rootless::Purpose::Other).map(Next::Exit)
        }
        Location::Missing if !container::is_rootless() => fallback::direct(invocation, &arguments),
        Location::Missing | Location::AsGiven => Ok(Next::Unchanged),
    }
}

/// Prints a command's error, if any, and returns its exit code.
fn end(name: &str, done: anyhow::Result<()>) -> ExitCode {
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let text = format!("{error:#}");
            telemetry::log::fatal(&format!("pintle {name}"), telemetry::text::escaped(&text));
            ExitCode::FAILURE
        }
    }
}
