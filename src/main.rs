//! Pintle's one binary: every role under the name that its users know it by.
//!
//! It acts by its first argument (`pintle etcd …`), or by the name it is called under
//! (`etcd …`, through a link that `pintle install` makes), so that harnesses which expect
//! upstream's binaries find them.

mod down;
mod image;
mod install;
mod join;
mod loops;
mod roles;
mod up;

use std::ffi::OsString;
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use clap::{Parser, Subcommand};

#[global_allocator]
static ALLOCATOR: allocator::Jemalloc = allocator::Jemalloc;

/// An etcd-compatible, Raft-replicated key-value store with Kubernetes on top, in one binary.
///
/// Without a command it does what `up` does.
#[derive(Parser)]
#[command(name = "pintle", version, after_help = roles::HELP, args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    up: up::Up,
}

#[derive(Subcommand)]
enum Command {
    /// Link this binary under the names of its roles
    Install(install::Install),
    /// Run a whole Kubernetes in one process
    Up(up::Up),
    /// Make this machine one more node of a cluster
    Join(join::Join),
    /// End what `up` has started, with all pods
    Down(down::Down),
    /// List, import, pull and remove images of this machine's node
    Image(image::Image),
}

fn main() -> ExitCode {
    osutil::open_files::raise_limit();
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    let called = arguments
        .first()
        .and_then(|name| Path::new(name).file_name());
    if let Some(role) = called.and_then(roles::find) {
        return role.run(arguments);
    }
    if let Some(role) = arguments.get(1).and_then(|name| roles::find(name)) {
        arguments.remove(0);
        return role.run(arguments);
    }
    let cli = Cli::parse();
    match cli.command.unwrap_or(Command::Up(cli.up)) {
        Command::Up(up) => up.run(),
        Command::Install(install) => end("install", install.run(&mut std::io::stdout())),
        Command::Join(join) => end("join", join.run(&mut std::io::stdout())),
        Command::Down(down) => end("down", down.run(&mut std::io::stdout())),
        Command::Image(image) => end("image", image.run(&mut std::io::stdout())),
    }
}

/// Tells what went wrong with a command.
fn end(name: &str, done: anyhow::Result<()>) -> ExitCode {
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Without a stderr there is nobody to tell.
            let _ = writeln!(std::io::stderr(), "pintle {name}: {error:#}");
            ExitCode::FAILURE
        }
    }
}
