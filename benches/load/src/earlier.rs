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
pub const EARLIER: &str = "earlier";

/// So many rounds are run of a workload that stays in doubt.
const ROUNDS: usize = 7;

/// Runs the cases that have goals on both builds, the earlier one being `conditions.theirs`, and writes a table to `out`.
///
/// # Errors
/// A run failed, or a figure with a goal has fallen behind; these are named.
pub async fn compare(
    cases: &[Case],
    goals: &[Goal],
    conditions: &Conditions,
    out: &mut impl Write,
    progress: &mut impl Write,
) -> anyhow::Result<()> {
    let run = async |round, cases: &[Case], rows: &mut Vec<Compared>| {
        compare::run_round(round, cases, conditions, rows, progress).await
    };
    let figures = measure(cases, goals, conditions.repeat, run).await?;
    writeln!(out)?;
    table(&figures).plain(out)?;
    judge(&figures)
}

/// A figure with a goal, and what both builds showed.
struct Figure {
    goal: Goal,
    row: Compared,
    /// The median of the rounds' ratios, ours to the earlier build's.
    ratio: f64,
}

impl Figure {
    fn of(goal: Goal, rows: &[Compared]) -> anyhow::Result<Self> {
        let row = rows.iter().find(|row| row.name == goal.row);
        let (row, ratios) = row
            .and_then(|row| Some((row.clone(), row.ratios(goal.metric)?)))
            .with_context(|| format!("{}, {}: not measured", goal.row, goal.metric.title()))?;
        let ratio = ratios.median();
        Ok(Self { goal, row, ratio })
    }

    /// How many times as bad ours is.
    fn worse(&self) -> f64 {
        match self.goal.metric.more_is_better() {
            true => self.ratio.recip(),
            false => self.ratio,
        }
    }

    /// Whether it is more than half of the way to a drop, so that noise may be hiding one.
    fn is_in_doubt(&self) -> bool {
        self.worse() > tolerance(self.goal.metric).sqrt()
    }

    fn has_fallen(&self) -> bool {
        self.worse() > tolerance(self.goal.metric)
    }
}

/// Has `run` add `at_least` so many rounds of each case that has goals, and further ones while one of its figures is in doubt.
async fn measure(
    cases: &[Case],
    goals: &[Goal],
    at_least: usize,
    mut run: impl AsyncFnMut(usize, &[Case], &mut Vec<Compared>) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<Figure>> {
    let has_goal = |case: &Case| goals.iter().any(|goal| case.has_row(goal.row));
    let is_asked = |goal: &&Goal| cases.iter().any(|case| case.has_row(goal.row));
    let mut open: Vec<Case> = cases.iter().filter(|it| has_goal(it)).cloned().collect();
    ensure!(!open.is_empty(), "none of these rows has a goal to compare");
    let (mut rows, mut figures) = (Vec::new(), Vec::new());
    for round in 0..ROUNDS.max(at_least) {
        run(round, &open, &mut rows).await?;
        if let Some(row) = rows.iter().find(|row| !row.errors.is_empty()) {
            bail!("{}: {}", row.name, row.errors.join("; "));
        }
        let asked = goals.iter().filter(is_asked);
        figures = asked
            .map(|goal| Figure::of(*goal, &rows))
            .collect::<anyhow::Result<_>>()?;
        open.retain(|case| {
            let doubts = |figure: &Figure| case.has_row(figure.goal.row) && figure.is_in_doubt();
            round + 1 < at_least || figures.iter().any(doubts)
        });
    }
    Ok(figures)
}

fn table(figures: &[Figure]) -> Grid {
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
    for figure in figures {
        let (row, metric) = (&figure.row, figure.goal.metric);
        let ratios = row.ratios(metric).unwrap_or_default();
        let verdict = match figure.has_fallen() {
            true => "regressed",
            false => "holds",
        };
        grid.push(vec![
            row.name.clone(),
            metric.title().to_owned(),
            metric.show(row.ours[&metric].median()),
            metric.show(row.theirs[&metric].median()),
            show_ratio(figure.ratio),
            show_extremes(&ratios),
            ratios.0.len().to_string(),
            verdict.to_owned(),
        ]);
    }
    grid
}

fn judge(figures: &[Figure]) -> anyhow::Result<()> {
    let line = |Figure { goal, ratio, .. }: &Figure| {
        let (title, ratio) = (goal.metric.title(), show_ratio(*ratio));
        format!("{}, {title}: {ratio} of the earlier build's", goal.row)
    };
    let fallen = figures.iter().filter(|figure| figure.has_fallen());
    let fallen: Vec<String> = fallen.map(line).collect();
    ensure!(fallen.is_empty(), "regressed:\n  {}", fallen.join("\n  "));
    Ok(())
}

#[cfg(test)]
mod tests;
