//! A kubelet's whole configuration.

use crate::hardening::Hardening;
use crate::settings::Settings;

/// [`Settings`], and the options that it has no field for. [`crate::run::configure_all`] makes one of a command line.
#[derive(Clone, Debug)]
pub struct Config {
    /// The options that an embedding program may change.
    pub settings: Settings,
    /// The number of processes that each pod may have.
    pub(crate) pod_pids_limit: Option<i64>,
    /// The score that the process gives itself.
    pub(crate) oom_score_adj: Option<i32>,
    pub(crate) hardening: Hardening,
}

impl From<Settings> for Config {
    fn from(settings: Settings) -> Self {
        Self {
            settings,
            pod_pids_limit: None,
            oom_score_adj: None,
            hardening: Hardening::default(),
        }
    }
}
