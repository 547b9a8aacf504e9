//! Collects the output of failed tests, to repeat it at the end of a log: often only the end is kept or read.

#[cfg(test)]
mod tests;

/// The most lines kept per test.
const LINES_MAX: usize = 60;

/// Collects the output of failed tests from `cargo test`.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    /// The output collected so far.
    pub(crate) report: String,
    /// How many more lines are kept of the test whose output is being read.
    remaining: usize,
}

impl Failures {
    /// Processes one line, without its newline.
    pub(crate) fn read(&mut self, line: &str) {
        if line.starts_with("---- ") && line.ends_with(" stdout ----") {
            self.remaining = LINES_MAX;
        } else if line.starts_with("test result: ") {
            self.remaining = 0;
        }
        if self.remaining > 0 && !line.is_empty() && !is_frame(line) {
            self.remaining -= 1;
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
