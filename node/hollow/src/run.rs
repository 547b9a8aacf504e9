//! Entry point of `pintle hollow-nodes`: parses the flags and runs the simulated nodes.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use reconcile::process;

use crate::fleet;

/// Simulates nodes that run no containers, for scale tests
#[derive(Clone, Debug, Parser)]
#[command(name = "hollow-nodes")]
pub(crate) struct Flags {
    /// Number of nodes to simulate
    #[arg(long, default_value_t = 100)]
    pub(crate) count: u32,
    /// Kubeconfig for connecting to the API server; its user needs the permissions of every node
    #[arg(long)]
    kubeconfig: PathBuf,
    /// Prefix of the node names
    #[arg(long, default_value = "hollow")]
    pub(crate) name_prefix: String,
    /// CPU capacity of each node, as a quantity
    #[arg(long, default_value = "8")]
    pub(crate) cpu: String,
    /// Memory capacity of each node, as a quantity
    #[arg(long, default_value = "32Gi")]
    pub(crate) memory: String,
    /// Pod capacity of each node
    #[arg(long, default_value_t = 110)]
    pub(crate) pods: u32,
    /// Number of topology zones to spread the nodes over; 0 sets no zone label
    #[arg(long, default_value_t = 0)]
    pub(crate) zones: u32,
    /// Log verbosity: 0-2 info, 3-5 debug, 6 and above trace
    #[arg(short, long, default_value_t = 0)]
    v: u8,
}

/// Runs the command; the first argument is the name of the program.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let flags = match Flags::try_parse_from(arguments) {
        Ok(flags) => flags,
        Err(error) => {
            let is_help = !error.use_stderr();
            // A failure to print cannot be reported anywhere.
            let _ = error.print();
            return ExitCode::from(u8::from(!is_help));
        }
    };
    process::log(flags.v.max(1));
    // Each node's watch has a connection.
    osutil::open_files::raise_limit();
    process::run(|stop| async move {
        let client = process::client_of("kubelet", Some(&flags.kubeconfig), None).await?;
        fleet::run(&client, &flags, &stop).await?;
        Ok(())
    })
}
