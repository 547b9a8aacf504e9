//! The manual's page of results.

use super::status::{COLUMNS, Summary};
use crate::expected::{Expected, Outcome};

/// The page's path in the workspace.
pub(super) const FILE: &str = "docs/reference/qualification.md";

const INTRODUCTION: &str = "The others ran before its last fixes, and
[were not repeated](../contribute/releasing.md#fixes-after-the-freeze). In a suite that has passed, all failures and skips are
[expected](#expected-failures-and-skips). Minutes with `~` are estimates.

[`cargo xtask qualify`](../contribute/releasing.md) generates this page. `cargo xtask qualify --status` shows how the suites stand for your
checkout, and the commit that each has tested.

";

const EXPECTED: &str = "
## Expected failures and skips

| suites | test or message | outcome | reason |
|---|---|---|---|
";

pub(super) fn text(summaries: &[Summary], expected: &Expected) -> String {
    let fresh = summaries.iter().filter(|it| it.is_fresh).count();
    let mut text = format!(
        "# Qualification results\n\nOf {} suites, {fresh} ran on the final product. {INTRODUCTION}",
        summaries.len()
    );
    let mut columns = COLUMNS;
    let [.., commit] = &mut columns;
    *commit = "product";
    text += &(row(&columns) + "|---|---|--:|--:|--:|--:|--:|---|\n");
    for summary in summaries {
        let mut cells = summary.cells.each_ref().map(String::as_str);
        let [.., commit] = &mut cells;
        *commit = if summary.is_fresh { "final" } else { "earlier" };
        text += &row(&cells);
    }
    let notes = Vec::from_iter(summaries.iter().flat_map(|summary| &summary.notes));
    if !notes.is_empty() {
        text += "\n## Problems and notes\n\n";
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
