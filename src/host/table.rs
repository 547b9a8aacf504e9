//! The output of listing commands: a table with aligned columns, or JSON.

use std::io::{self, Write};

use serde::Serialize;

/// The characters of a cell. All other rows are padded to the longest.
const CELL_MAX: usize = 512;

/// The values of `--output`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    #[default]
    Table,
    Json,
}

/// Writes a header and rows, in columns that are three spaces apart.
pub(crate) fn write<const N: usize>(
    out: &mut dyn Write,
    header: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> io::Result<()> {
    let rows: Vec<[String; N]> = std::iter::once(header.map(str::to_owned))
        .chain(rows.into_iter().map(|row| row.map(|it| cell(&it))))
        .collect();
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max();
    let widths: [usize; N] = std::array::from_fn(|column| width(column).unwrap_or_default());
    for row in &rows {
        let cells = row.iter().zip(widths);
        let line: String = cells
            .map(|(cell, width)| format!("{cell:width$}   "))
            .collect();
        writeln!(out, "{}", line.trim_end())?;
    }
    Ok(())
}

fn cell(text: &str) -> String {
    let text = telemetry::text::escaped(text);
    match text.char_indices().nth(CELL_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.into_owned(),
    }
}

/// Writes a value as indented JSON.
pub(crate) fn write_json(out: &mut dyn Write, value: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer_pretty(&mut *out, value)?;
    writeln!(out)
}

#[test]
fn a_cell_adds_no_row_and_has_a_limit() {
    let (mut out, long) = (Vec::new(), "é".repeat(70_000));
    write(&mut out, ["A", "B"], [["1\n2\u{1b}".to_owned(), long]]).unwrap();
    let expected = format!(
        "A            B\n1\\n2\\u{{1b}}   {}…\n",
        "é".repeat(CELL_MAX)
    );
    assert_eq!(String::from_utf8(out).unwrap(), expected);
}
