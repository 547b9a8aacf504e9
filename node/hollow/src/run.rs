//! `hollow-nodes` as a process: from its flags to its exit code.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use reconcile::process;

use crate::fleet;

/// Nodes that run nothing, for tests of size
#[derive(Clone, Debug, Parser)]
#[command(name = "hollow-nodes")]
pub(crate) struct Flags {
    /// How many nodes there are
    #[arg(long, default_value_t = 100)]
    pub(crate) count: u32,
    /// The file that says where the API server is; it must let this process do everything that nodes do
    #[arg(long)]
    kubeconfig: PathBuf,
    /// What their names begin with
    #[arg(long, default_value = "hollow")]
    pub(crate) name_prefix: String,
    /// The CPUs of each
    #[arg(long, default_value = "8")]
    pub(crate) cpu: String,
    /// The memory of each
    #[arg(long, default_value = "32Gi")]
    pub(crate) memory: String,
    /// How many pods each takes
    #[arg(long, default_value_t = 110)]
    pub(crate) pods: u32,
    /// How many zones they are in; 0 for none
    #[arg(long, default_value_t = 0)]
    pub(crate) zones: u32,
    /// How much is logged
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
            // Without a terminal there is nobody to tell.
            let _ = error.print();
            return ExitCode::from(u8::from(!is_help));
        }
    };
    process::log(flags.v.max(1));
    process::run(|stop| async move {
        let client = process::client(Some(&flags.kubeconfig), None).await?;
        fleet::run(&client, &flags, &stop).await?;
        Ok(())
    })
}
