//! Regression check against a baseline build, which runs again beside the current one.
//!
//! A ratio to etcd cancels what slows both servers alike, but not a change of machine: the same server has measured
//! 0.22x and 0.30x of etcd's CPU time per get. Two builds of one server are slowed alike. See `docs/adr/0020`.

use std::io::Write;

use anyhow::{Context as _, bail, ensure};

use crate::compare::{self, Case, Compared, Conditions};
use crate::last::tolerance;
use crate::plan::Goal;
use crate::report::grid::Grid;
use crate::report::{show_extremes, show_ratio};

/// The name of the earlier build's side.
pub(crate) const EARLIER: &str = "earlier";

/// The most rounds for an inconclusive workload.
const ROUNDS: usize = 7;

/// Runs the cases that have goals on both builds, the earlier one being `conditions.theirs`, and writes a table to `out`.
///
/// # Errors
/// A run failed, or a metric with a goal has regressed. The error names them.
pub(crate) async fn compare(
    cases: &[Case],
    goals: &[Goal],
    conditions: &Conditions,
    out: &mut impl Write,
    progress: &mut impl Write,
) -> anyhow::Result<()> {
    let run = async |round, cases: &[Case], rows: &mut Vec<Compared>| {
        compare::run_round(round, cases, conditions, rows, progress).await
    };
    let comparisons = measure(cases, goals, conditions.repeat, run).await?;
    writeln!(out)?;
    table(&comparisons).plain(out)?;
    check(&comparisons)
}

/// Both builds' results for one goal.
struct Comparison {
    goal: Goal,
    row: Compared,
    /// The median of the rounds' ratios, ours to the earlier build's.
    ratio: f64,
}

impl Comparison {
    fn of(goal: Goal, rows: &[Compared]) -> anyhow::Result<Self> {
        let row = rows.iter().find(|row| row.name == goal.row);
        let (row, ratios) = row
            .and_then(|row| Some((row.clone(), row.ratios(goal.metric)?)))
            .with_context(|| format!("{}, {}: not measured", goal.row, goal.metric.title()))?;
        let ratio = ratios.median();
        Ok(Self { goal, row, ratio })
    }

    /// The factor by which ours is worse.
    fn worse(&self) -> f64 {
        match self.goal.metric.more_is_better() {
            true => self.ratio.recip(),
            false => self.ratio,
        }
    }

    /// Whether it is more than halfway to a regression, so that noise may be hiding one.
    fn is_inconclusive(&self) -> bool {
        self.worse() > tolerance(self.goal.metric).sqrt()
    }

    fn has_regressed(&self) -> bool {
        self.worse() > tolerance(self.goal.metric)
    }
}

/// Runs `at_least` rounds of each case that has goals, and more while one of its results is inconclusive.
async fn measure(
    cases: &[Case],
    goals: &[Goal],
    at_least: usize,
    mut run: impl AsyncFnMut(usize, &[Case], &mut Vec<Compared>) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<Comparison>> {
    let has_goal = |case: &Case| goals.iter().any(|goal| case.has_row(goal.row));
    let is_selected = |goal: &&Goal| cases.iter().any(|case| case.has_row(goal.row));
    let mut open: Vec<Case> = cases.iter().filter(|it| has_goal(it)).cloned().collect();
    ensure!(!open.is_empty(), "none of these rows has a goal to compare");
    let (mut rows, mut comparisons) = (Vec::new(), Vec::new());
    for round in 0..ROUNDS.max(at_least) {
        run(round, &open, &mut rows).await?;
        if let Some(row) = rows.iter().find(|row| !row.errors.is_empty()) {
            bail!("{}: {}", row.name, row.errors.join("; "));
        }
        let selected = goals.iter().filter(is_selected);
        comparisons = selected
            .map(|goal| Comparison::of(*goal, &rows))
            .collect::<anyhow::Result<_>>()?;
        open.retain(|case| {
            let needs_rerun = |comparison: &Comparison| {
                case.has_row(comparison.goal.row) && comparison.is_inconclusive()
            };
            round + 1 < at_least || comparisons.iter().any(needs_rerun)
        });
    }
    Ok(comparisons)
}

fn table(comparisons: &[Comparison]) -> Grid {
    let head = [
        "workload",
        "figure",
        crate::OURS,
        EARLIER,
        "ratio",
        "least-most",
        "rounds",
        "verdict",
    ];
    let mut grid = Grid::new(head.map(str::to_owned).to_vec(), 2);
    for comparison in comparisons {
        let (row, metric) = (&comparison.row, comparison.goal.metric);
        let ratios = row.ratios(metric).unwrap_or_default();
        let verdict = match comparison.has_regressed() {
            true => "regressed",
            false => "holds",
        };
        grid.push(vec![
            row.name.clone(),
            metric.title().to_owned(),
            metric.show(row.ours[&metric].median()),
            metric.show(row.theirs[&metric].median()),
            show_ratio(comparison.ratio),
            show_extremes(&ratios),
            ratios.0.len().to_string(),
            verdict.to_owned(),
        ]);
    }
    grid
}

fn check(comparisons: &[Comparison]) -> anyhow::Result<()> {
    let line = |Comparison { goal, ratio, .. }: &Comparison| {
        let (title, ratio) = (goal.metric.title(), show_ratio(*ratio));
        format!("{}, {title}: {ratio} of the earlier build's", goal.row)
    };
    let regressed = comparisons
        .iter()
        .filter(|comparison| comparison.has_regressed());
    let regressed: Vec<String> = regressed.map(line).collect();
    ensure!(
        regressed.is_empty(),
        "regressed:\n  {}",
        regressed.join("\n  ")
    );
    Ok(())
}

#[cfg(test)]
mod tests;
