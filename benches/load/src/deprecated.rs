//! Deprecated aliases of released names.

use crate::drive::{Budget, Operation};

pub(crate) mod in_drive {
    /// Renamed to [`crate::drive::SharedOutcome`].
    #[deprecated(note = "renamed to `SharedOutcome`")]
    pub type Tally = crate::drive::SharedOutcome;
}

pub(crate) mod in_last {
    use std::path::Path;

    use crate::compare::Compared;
    use crate::plan::Goal;

    /// Renamed to [`crate::last::regressions`].
    #[deprecated(note = "renamed to `regressions`")]
    pub fn fallen_behind(
        path: &Path,
        nodes: usize,
        rows: &[Compared],
        goals: &[Goal],
    ) -> anyhow::Result<Vec<String>> {
        crate::last::regressions(path, nodes, rows, goals)
    }
}

pub(crate) mod in_metric {
    /// Renamed to [`crate::metric::Measurements`].
    #[deprecated(note = "renamed to `Measurements`")]
    pub type Figures = crate::metric::Measurements;
}

pub(crate) mod in_server {
    /// Renamed to [`crate::server::Ports`].
    #[deprecated(note = "renamed to `Ports`")]
    pub type Seat = crate::server::Ports;
}

impl<O: Operation> crate::drive::Clients<O> {
    /// Renamed to [`Self::resume`].
    #[deprecated(note = "renamed to `resume`")]
    pub async fn go_on(&mut self, budget: Budget) {
        self.resume(budget).await;
    }
}

impl crate::server::Server {
    /// Renamed to [`Self::terminate`].
    #[deprecated(note = "renamed to `terminate`")]
    pub fn ask_to_end(&self) -> anyhow::Result<()> {
        self.terminate()
    }

    /// Renamed to [`Self::await_exit`].
    #[deprecated(note = "renamed to `await_exit`")]
    pub async fn ended(&mut self) -> anyhow::Result<()> {
        self.await_exit().await
    }
}
