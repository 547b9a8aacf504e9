//! The command line.

use std::path::PathBuf;

use crate::scenario::Scenario;

/// Replays scenarios on Pintle, and compares what settles with the recording of a real cluster
#[derive(clap::Parser)]
pub(crate) struct Options {
    /// Patterns for TOPIC or TOPIC/NAME [default: all]
    pub(crate) scenarios: Vec<String>,
    /// Record from the real programs
    #[arg(long)]
    pub(crate) record: bool,
    /// Replay on the real programs
    #[arg(long)]
    pub(crate) real: bool,
    /// Run only the gate's sample
    #[arg(long)]
    gate: bool,
    /// Scenarios that run at a time
    #[arg(long, default_value = "20")]
    pub(crate) jobs: std::num::NonZeroUsize,
    /// Seconds that a wait or a check may take
    #[arg(long, default_value_t = 120)]
    pub(crate) timeout: u64,
    /// Seconds without a change after which a check is recorded
    #[arg(long, default_value_t = 8)]
    pub(crate) settle: u64,
    /// Directory to copy the components' logs to
    #[arg(long)]
    pub(crate) logs: Option<PathBuf>,
    /// In a cluster's namespaces: its directory
    #[arg(long, hide = true)]
    pub(crate) inside: Option<PathBuf>,
    /// In a cluster's namespaces: its scenarios
    #[arg(long, hide = true, requires = "inside")]
    pub(crate) only: Vec<String>,
}

impl Options {
    pub(crate) fn selects(&self, scenario: &Scenario) -> bool {
        let is_named = self.scenarios.iter().any(|it| scenario.is_named(it));
        (is_named || self.scenarios.is_empty()) && (scenario.gate || !self.gate)
    }
}
