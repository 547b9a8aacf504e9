//! `pintle server`, and what a cluster of several servers needs. Each server runs a store member, an API server that
//! calls it in-process, and candidates for the controller manager's and the scheduler's Leases.
//!
//! ```text
//! joining server                                    existing server
//!   join: requests the store's URL ── ConfigMap ──▶ store_url: opens its ports, if it was alone, and responds
//!   join: adds itself as a learner ───── gRPC ────▶ store
//!   register: starts, catches up, has itself promoted, and only then starts its API server
//! ```

mod join;
mod recover;
mod remove;
mod reset;
pub(crate) mod store_url;

use std::io::Write;
use std::net::{SocketAddr, TcpListener};

use anyhow::Context;

use crate::admin::{self, Admin};
use crate::members;
use crate::table::{self, Format};
pub(crate) use join::Joining;

/// The flags of `pintle server`.
#[derive(clap::Args)]
pub(crate) struct Server {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// List the cluster's servers
    List {
        #[command(flatten)]
        admin: Admin,
        /// Output format
        #[arg(short, long, value_enum, default_value_t)]
        output: Format,
    },
    /// Remove another server, running or dead, from the cluster, and delete its Node
    Remove {
        /// Name or ID of the server, as `pintle server list` shows it
        server: String,
        #[command(flatten)]
        admin: Admin,
    },
    /// Make this stopped server the only one of its cluster, after the majority of servers was lost for good
    Recover {
        #[command(flatten)]
        admin: Admin,
    },
    /// Take this stopped server or node out of its cluster, so that it can join again; ends its pods, keeps its volumes
    Reset {
        #[command(flatten)]
        admin: Admin,
    },
}

impl Server {
    /// Runs the command and reports on `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        match &self.action {
            Action::List { admin, output } => {
                let servers = admin::block_on(members::list(admin))?;
                match output {
                    Format::Table => Ok(members::write_table(out, &servers)?),
                    Format::Json => Ok(table::write_json(out, &servers)?),
                }
            }
            Action::Remove { server, admin } => admin::block_on(remove::run(admin, server, out)),
            Action::Recover { admin } => recover::run(admin, out),
            Action::Reset { admin } => reset::run(&admin.data_dir, out),
        }
    }
}

/// Checks that `address`, whose port `flag` sets, is free to listen on.
pub(crate) fn check_port(flag: &str, address: SocketAddr) -> anyhow::Result<()> {
    let bound = TcpListener::bind(address).map(drop);
    bound.with_context(|| format!("failed to listen on {address} ({flag})"))
}
