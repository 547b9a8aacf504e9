//! The wall and CPU time of the gate's steps and tests, as `.config/timed.sh` records them.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::Context as _;

pub(super) const STEPS: &str = "target/gate/steps.txt";
pub(super) const TESTS: &str = "target/gate/tests.txt";
/// The reasons for which tests have skipped a check.
pub(super) const SKIPS: &str = "target/gate/skips.txt";
/// How many of the most expensive tests are printed.
const SHOWN: usize = 15;

/// In seconds. The CPU time includes every child process that was waited for.
struct Row<'a> {
    wall: f64,
    cpu: f64,
    name: &'a str,
}

/// Empties the records.
pub(super) fn clear(workspace: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(workspace.join("target/gate")).context("failed to create target/gate")?;
    for file in [STEPS, TESTS, SKIPS] {
        fs::write(workspace.join(file), "").with_context(|| format!("failed to write {file}"))?;
    }
    Ok(())
}

/// The most expensive tests, all steps, and what was skipped.
pub(super) fn report(workspace: &Path) -> String {
    let tables = [TESTS, STEPS].map(|file| {
        let record = fs::read_to_string(workspace.join(file)).unwrap_or_default();
        format!("\nwall s   CPU s  {file}\n{}", table(&record))
    });
    let skips = fs::read_to_string(workspace.join(SKIPS)).unwrap_or_default();
    let reasons = BTreeSet::from_iter(skips.lines());
    let skipped = reasons.iter().map(|it| format!("\nnot checked: {it}"));
    tables.into_iter().chain(skipped).collect()
}

fn table(record: &str) -> String {
    let mut rows: Vec<Row<'_>> = record.lines().filter_map(parse).collect();
    rows.sort_by(|a, b| b.cpu.total_cmp(&a.cpu));
    let line = |row: &Row<'_>| format!("{:6.0}  {:6.0}  {}\n", row.wall, row.cpu, row.name);
    rows.iter().take(SHOWN).map(line).collect()
}

fn parse(line: &str) -> Option<Row<'_>> {
    let mut fields = line.splitn(4, ' ');
    // Bash uses the locale's decimal mark.
    let mut seconds = || fields.next()?.replace(',', ".").parse::<f64>().ok();
    let wall = seconds()?;
    let cpu = seconds()? + seconds()?;
    let name = fields.next()?;
    Some(Row { wall, cpu, name })
}

#[test]
fn the_most_cpu_time_comes_first() {
    let record = "90.0 1.0 1.0 a waits\nTerminated\n8,0 4,5 2,5 b works\n";
    assert_eq!(
        table(record),
        "     8       7  b works\n    90       2  a waits\n"
    );
}
