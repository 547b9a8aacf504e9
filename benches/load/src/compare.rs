//! Benchmark runner: runs each workload on both servers in turn and collects the samples of every round.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;

use anyhow::Context as _;
use futures::future::join_all;

use crate::cluster::Cluster;
use crate::metric::{Measurements, Metric, Row};
use crate::server::Binary;
use crate::turns::Turns;
use crate::workload::{Stage, Workload};

/// A workload with the name of its rows.
#[derive(Debug, Clone)]
pub struct Case {
    /// The row's name, or the prefix of its phases' row names.
    pub name: String,
    /// What to run.
    pub workload: Workload,
    /// Overrides the cluster size.
    pub members: Option<usize>,
    /// Consecutive cases of the same group are interleaved, in [`Turns`].
    pub group: Option<&'static str>,
}

impl Case {
    /// A case without a group, at the default cluster size.
    pub fn new(name: &str, workload: Workload) -> Self {
        Self {
            name: name.to_owned(),
            workload,
            members: None,
            group: None,
        }
    }

    /// Whether a row of this name is its own, or that of one of its phases.
    pub(crate) fn has_row(&self, row: &str) -> bool {
        let phase = row.strip_prefix(&self.name);
        phase.is_some_and(|phase| phase.is_empty() || phase.starts_with(": "))
    }
}

/// How the cases are run.
#[derive(Debug, Clone)]
pub struct Conditions {
    /// Our server.
    pub ours: Binary,
    /// etcd, or an earlier build of ours.
    pub theirs: Binary,
    /// Members of each cluster.
    pub nodes: usize,
    /// Rounds of each workload: in each, one run on each side.
    pub repeat: usize,
    /// The delay between the end of a window and reading memory and written bytes.
    pub settle: Duration,
}

/// One value per successful round: a side's measurement, or the ratio of both.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Samples(pub BTreeMap<usize, f64>);

impl Samples {
    /// The values, round by round.
    pub(crate) fn values(&self) -> Vec<f64> {
        self.0.values().copied().collect()
    }

    /// The middle value; of an even number, the mean of the two in the middle.
    pub fn median(&self) -> f64 {
        let mut sorted = self.values();
        sorted.sort_by(f64::total_cmp);
        match (sorted.len(), sorted.len() / 2) {
            (0, _) => f64::NAN,
            (length, middle) if length % 2 == 1 => sorted[middle],
            (_, middle) => f64::midpoint(sorted[middle - 1], sorted[middle]),
        }
    }

    /// Divides by `others`, round by round. `None` if no round has both values and a nonzero divisor.
    pub fn by(&self, others: &Self) -> Option<Self> {
        let both = self.0.iter().filter_map(|(round, value)| {
            let other = others.0.get(round).filter(|other| **other > 0.0)?;
            Some((*round, value / other))
        });
        Some(Self(both.collect())).filter(|ratios| !ratios.0.is_empty())
    }

    /// The least and the greatest value.
    pub fn extremes(&self) -> (f64, f64) {
        let values = self.0.values().copied();
        (
            values.clone().fold(f64::INFINITY, f64::min),
            values.fold(f64::NEG_INFINITY, f64::max),
        )
    }
}

/// One side's samples for one row.
pub type Measured = BTreeMap<Metric, Samples>;

/// One row of the table: both sides' runs.
#[derive(Debug, Clone, Default)]
pub struct Compared {
    /// The row's name.
    pub name: String,
    /// Our results.
    pub ours: Measured,
    /// etcd's results.
    pub theirs: Measured,
    /// The errors, each with its side.
    pub errors: Vec<String>,
}

impl Compared {
    /// Ours divided by theirs, round by round. The two runs of a round are consecutive, so they see similar background
    /// load. `None` if no round has both values and a nonzero one for etcd.
    pub(crate) fn ratios(&self, metric: Metric) -> Option<Samples> {
        self.ours.get(&metric)?.by(self.theirs.get(&metric)?)
    }

    /// The values that a goal applies to: the ratios, or our own values for a standalone metric.
    pub(crate) fn judged(&self, metric: Metric) -> Option<Samples> {
        if metric.stands_alone() {
            self.ours.get(&metric).cloned()
        } else {
            self.ratios(metric)
        }
    }
}

/// Runs all cases for all rounds, and reports to `progress`. Rows are added to `all` after each run, so that a caller
/// who drops this future keeps the partial results. A failed run records its error in its row and does not stop the
/// others.
pub async fn run(
    cases: &[Case],
    conditions: &Conditions,
    all: &mut Vec<Compared>,
    progress: &mut impl Write,
) -> anyhow::Result<()> {
    for round in 0..conditions.repeat.max(1) {
        run_round(round, cases, conditions, all, progress).await?;
    }
    Ok(())
}

/// One round of [`run`], counted from 0.
pub(crate) async fn run_round(
    round: usize,
    cases: &[Case],
    conditions: &Conditions,
    all: &mut Vec<Compared>,
    progress: &mut impl Write,
) -> anyhow::Result<()> {
    let mut sides = [&conditions.ours, &conditions.theirs];
    // Alternate the order, so that drift of the machine affects both sides.
    sides.rotate_left(round % 2);
    for group in cases.chunk_by(|one, next| one.group.is_some() && one.group == next.group) {
        for side in sides {
            for case in group {
                writeln!(progress, "{}: {}, run {}", case.name, side.side, round + 1)?;
            }
            progress.flush()?;
            for row in in_turns(group, side, conditions).await {
                if let Some(error) = &row.error {
                    writeln!(progress, "{}: FAILED: {}: {error}", row.name, side.side)?;
                }
                add(all, side.side, round, row);
            }
        }
    }
    Ok(())
}

/// Runs each case once on one side. A failed case yields a row with its error.
async fn in_turns(cases: &[Case], binary: &Binary, conditions: &Conditions) -> Vec<Row> {
    let turns = Turns::of(cases.len());
    let runs = cases.iter().map(async |case| {
        let rows = turns.join(once(case, binary, conditions, &turns)).await;
        rows.unwrap_or_else(|error| {
            vec![Row {
                name: case.name.clone(),
                figures: Measurements::new(),
                error: Some(format!("{error:#}")),
            }]
        })
    });
    join_all(runs).await.into_iter().flatten().collect()
}

async fn once(
    case: &Case,
    binary: &Binary,
    conditions: &Conditions,
    turns: &Turns,
) -> anyhow::Result<Vec<Row>> {
    let mut cluster = Cluster::start(binary, case.members.unwrap_or(conditions.nodes)).await?;
    let mut stage = Stage {
        name: &case.name,
        cluster: &mut cluster,
        settle: conditions.settle,
        turns,
    };
    let result = case.workload.run(&mut stage).await;
    // A server that died explains every error better than the error itself.
    cluster
        .check()
        .and(result)
        .with_context(|| format!("on {}", binary.path.display()))
}

fn row_named<'a>(rows: &'a mut Vec<Compared>, name: &str) -> &'a mut Compared {
    let at = rows.iter().position(|row| row.name == name);
    let at = at.unwrap_or_else(|| {
        rows.push(Compared {
            name: name.to_owned(),
            ..Compared::default()
        });
        rows.len() - 1
    });
    &mut rows[at]
}

/// Adds one run's results for `side` to its row.
pub(crate) fn add(rows: &mut Vec<Compared>, side: &str, round: usize, row: Row) {
    let compared = row_named(rows, &row.name);
    let measurements = if side == crate::OURS {
        &mut compared.ours
    } else {
        &mut compared.theirs
    };
    for (metric, value) in row.figures {
        measurements
            .entry(metric)
            .or_default()
            .0
            .insert(round, value);
    }
    if let Some(error) = row.error {
        compared.errors.push(format!("{side}: {error}"));
    }
}

#[cfg(test)]
mod tests;
