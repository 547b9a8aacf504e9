//! `pintle server`: lists, removes, resets and recovers servers.
//!
//! Each server runs a store member, an API server that calls it in-process, and candidates for the controller manager's
//! and the scheduler's Leases.

mod recover;
mod remove;
mod reset;

use std::io::Write;

use crate::host::table::{self, Format};
use crate::operations::admin::{self, Admin};
use crate::operations::members;
use crate::running::local_node::graceful_stop::GraceFlags;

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
        /// Recover although something at another server's address accepts connections and does not tell its state
        #[arg(long)]
        force: bool,
        /// Only check, and say what the recovery would do
        #[arg(long)]
        dry_run: bool,
    },
    /// Take this stopped server or node out of its cluster, so that it can join again; ends its pods, keeps its volumes
    Reset {
        #[command(flatten)]
        admin: Admin,
        #[command(flatten)]
        grace: GraceFlags,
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
            Action::Recover {
                admin,
                force,
                dry_run,
            } => recover::run(admin, *force, *dry_run, out),
            Action::Reset { admin, grace } => reset::run(&admin.data_dir, grace, out),
        }
    }
}
