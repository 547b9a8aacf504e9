//! What failed tests have said, kept to be said again at the end: of a long log, often only that is kept or read.

#[cfg(test)]
mod tests;

/// Lines that are kept of one test.
const LINES_MAX: usize = 60;

/// Reads along with what `cargo test` prints.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    /// What has been kept so far.
    pub(crate) report: String,
    /// How many more lines are kept of the test that is being told of.
    room: usize,
}

impl Failures {
    /// Takes the next line, without its end.
    pub(crate) fn read(&mut self, line: &str) {
        if line.starts_with("---- ") && line.ends_with(" stdout ----") {
            self.room = LINES_MAX;
        } else if line.starts_with("test result: ") {
            self.room = 0;
        }
        if self.room > 0 && !line.is_empty() && !is_frame(line) {
            self.room -= 1;
            self.report.extend([line, "\n"]);
        }
    }
}

/// Whether a line is part of a backtrace.
fn is_frame(line: &str) -> bool {
    let first = line.split_whitespace().next().unwrap_or_default();
    let number = first.strip_suffix(':').map(str::parse::<u32>);
    line.starts_with("  ") && (first == "at" || matches!(number, Some(Ok(_))))
}
