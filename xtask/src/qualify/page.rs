//! The manual's page of results.

use super::status::{COLUMNS, Summary};
use crate::expected::{Expected, Outcome};

/// The page's path in the workspace.
pub(super) const FILE: &str = "docs/reference/qualification.md";

const INTRODUCTION: &str = "# Qualification results

[`cargo xtask qualify`](../contribute/releasing.md) generates this page from its record. It shows how the suites stood at the last run;
`cargo xtask qualify --status` shows how they stand for your checkout. Minutes with `~` are estimates, and a commit with `+` had
uncommitted changes. `A (before B)` ran on A, and [was not repeated](../contribute/releasing.md#fixes-after-the-freeze) for the fixes up to B.
In a suite that has passed, all failures and skips are [expected](#expected-failures-and-skips).

";

const EXPECTED: &str = "
## Expected failures and skips

| suites | test or message | outcome | reason |
|---|---|---|---|
";

pub(super) fn text(summaries: &[Summary], expected: &Expected) -> String {
    let mut text = INTRODUCTION.to_owned() + &row(&COLUMNS) + "|---|---|--:|--:|--:|--:|--:|---|\n";
    text.extend(summaries.iter().map(|summary| row(&summary.cells)));
    let notes = Vec::from_iter(summaries.iter().flat_map(|summary| &summary.notes));
    if !notes.is_empty() {
        text += "\n## Problems\n\n";
        text.extend(notes.iter().map(|note| format!("    {note}\n")));
    }
    text += EXPECTED;
    for entry in &expected.0 {
        let outcome = match entry.outcome {
            Outcome::Failed => "failed",
            Outcome::Skipped => "skipped",
            Outcome::Omitted => "omitted",
        };
        let label = format!("`{}`", entry.label());
        text += &row(&[
            &entry.suites.join(", "),
            &label,
            outcome,
            entry.reason.trim(),
        ]);
    }
    text
}

fn row(cells: &[impl AsRef<str>]) -> String {
    let cells = Vec::from_iter(cells.iter().map(|cell| cell.as_ref().replace('|', r"\|")));
    format!("| {} |\n", cells.join(" | "))
}
