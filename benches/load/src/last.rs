//! Regression check against recorded results; [`crate::earlier`] runs the baseline build instead.
//!
//! It compares ratios to the reference server, which ran on the same machine: a slower or busier machine affects both
//! about equally. Another kernel may not, so the report names that of the recorded run. Where etcd does different
//! work, our CPU time is normalized by the generator's instead, which also ran on that machine.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use serde::Deserialize;

use crate::compare::{Compared, Samples};
use crate::metric::Metric;
use crate::plan::Goal;
use crate::report::show_ratio;

/// The fields that are read from an earlier report.
#[derive(Debug, Deserialize)]
struct Earlier {
    about: About,
    rows: Vec<Recorded>,
    goals: Vec<Judged>,
}

#[derive(Debug, Deserialize)]
struct About {
    /// RFC 3339 in UTC, which sorts chronologically.
    began: String,
    kernel: String,
    nodes: usize,
}

#[derive(Debug, Deserialize)]
struct Recorded {
    name: String,
    metrics: BTreeMap<Metric, Sides>,
}

#[derive(Debug, Deserialize)]
struct Sides {
    ours: Option<Side>,
}

#[derive(Debug, Deserialize)]
struct Side {
    rounds: BTreeMap<usize, f64>,
}

#[derive(Debug, Deserialize)]
struct Judged {
    row: String,
    metric: Metric,
    ratio: Option<f64>,
}

impl Earlier {
    fn ratio(&self, goal: &Goal) -> Option<f64> {
        let same = |judged: &&Judged| judged.row == goal.row && judged.metric == goal.metric;
        self.goals.iter().find(same)?.ratio
    }

    /// Our samples for a row.
    fn ours(&self, row: &str, metric: Metric) -> Option<Samples> {
        let row = self.rows.iter().find(|recorded| recorded.name == row)?;
        let side = row.metrics.get(&metric)?.ours.as_ref()?;
        Some(Samples(side.rounds.clone()))
    }
}

/// Below this CPU time ratio the two sides do different kinds of work (one scans memory, the other only responds), and
/// a busy machine does not slow both alike.
const UNLIKE_WORK: f64 = 0.1;

/// The factor by which a ratio must worsen to count. Counters are reproducible; timings are not.
pub(crate) fn tolerance(metric: Metric) -> f64 {
    match metric {
        Metric::CpuUsPerOp | Metric::WrittenBytesPerOp | Metric::RssMib | Metric::PeakRssMib => {
            1.25
        }
        _ => 2.0,
    }
}

/// Fails if there are [`regressions`], and names them.
///
/// # Errors
/// A regression, or an error of [`regressions`].
pub(crate) fn compare(
    path: &Path,
    nodes: usize,
    rows: &[Compared],
    goals: &[Goal],
) -> anyhow::Result<()> {
    let regressed = regressions(path, nodes, rows, goals)?;
    ensure!(
        regressed.is_empty(),
        "regressed:\n  {}",
        regressed.join("\n  ")
    );
    Ok(())
}

/// Finds the metrics with a goal that are clearly worse than in the newest matching report for this cluster size.
/// `path` is a `--json` file or a directory of them. Returns one line per metric, and one that names the report.
///
/// # Errors
/// The path cannot be read. Files that are not reports are skipped.
pub(crate) fn regressions(
    path: &Path,
    nodes: usize,
    rows: &[Compared],
    goals: &[Goal],
) -> anyhow::Result<Vec<String>> {
    let is_about_it = |earlier: &Earlier| {
        earlier.about.nodes == nodes && goals.iter().any(|goal| earlier.ratio(goal).is_some())
    };
    let last = files(path)?
        .iter()
        .filter_map(|file| serde_json::from_slice::<Earlier>(&std::fs::read(file).ok()?).ok())
        .filter(is_about_it)
        .max_by(|one, other| one.about.began.cmp(&other.about.began));
    let Some(last) = last else {
        return Ok(Vec::new());
    };
    let mut regressed: Vec<String> = goals
        .iter()
        .filter_map(|goal| regression(&last, rows, goal))
        .collect();
    if !regressed.is_empty() {
        let About { began, kernel, .. } = &last.about;
        regressed.push(format!(
            "compared with the run of {began} on Linux {kernel}"
        ));
    }
    Ok(regressed)
}

fn regression(last: &Earlier, rows: &[Compared], goal: &Goal) -> Option<String> {
    let then = last.ratio(goal)?;
    let row = rows.iter().find(|row| row.name == goal.row)?;
    let is_unlike = goal.metric == Metric::CpuUsPerOp && then < UNLIKE_WORK;
    let (then, now, yardstick) = match beside_the_generator(last, row) {
        Some((then, now)) if is_unlike => (then, now, " relative to the generator"),
        _ => (then, row.judged(goal.metric)?, ""),
    };
    let (least, most) = now.extremes();
    // Only a regression in every round is more than noise.
    let (best, worse) = if goal.metric.more_is_better() {
        (most, then / most)
    } else {
        (least, least / then)
    };
    (worse > tolerance(goal.metric)).then(|| {
        format!(
            "{}, {}{yardstick}: {} before, at best {} now",
            goal.row,
            goal.metric.title(),
            show_ratio(then),
            show_ratio(best),
        )
    })
}

/// Our CPU time divided by the generator's in the same run: the median of the earlier rounds, and these rounds.
fn beside_the_generator(last: &Earlier, row: &Compared) -> Option<(f64, Samples)> {
    let (server, generator) = (Metric::CpuUsPerOp, Metric::GeneratorCpuUsPerOp);
    let earlier = |metric| last.ours(&row.name, metric);
    let then = earlier(server)?.by(&earlier(generator)?)?;
    let now = row.ours.get(&server)?.by(row.ours.get(&generator)?)?;
    Some((then.median(), now))
}

fn files(path: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if path.is_file() {
        return Ok(vec![path.to_owned()]);
    }
    let entries = std::fs::read_dir(path)
        .with_context(|| format!("cannot read the earlier results in {}", path.display()))?;
    let mut files = Vec::new();
    for entry in entries {
        files.push(entry?.path());
    }
    files.retain(|file| file.extension().is_some_and(|kind| kind == "json"));
    Ok(files)
}

#[cfg(test)]
mod tests;
