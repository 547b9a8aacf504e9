//! Progress of long steps, drawn on stderr if that is a terminal.

use std::io::Write as _;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

const REFRESH_INTERVAL: Duration = Duration::from_millis(100);
const SPINNER: &str = "{spinner} {msg} {elapsed}";
const COUNTER: &str = "{spinner} {msg} {bytes} {bytes_per_sec} {elapsed}";
const BAR: &str = "{msg} {bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta}";

/// The display of one step after another; cleared on drop.
#[derive(Clone)]
pub(crate) struct Progress(ProgressBar);

impl Progress {
    /// For a command.
    pub(crate) fn shown() -> Self {
        let bar = ProgressBar::no_length().with_finish(ProgressFinish::AndClear);
        let progress = Self(bar);
        progress.step("");
        if !progress.0.is_hidden() {
            progress.0.enable_steady_tick(REFRESH_INTERVAL);
        }
        progress
    }

    /// For work in the background.
    pub(crate) fn hidden() -> Self {
        Self(ProgressBar::hidden())
    }

    /// Begins a step of unknown length.
    pub(crate) fn step(&self, message: &'static str) {
        self.begin(SPINNER, message);
    }

    /// Begins a step that moves `total` bytes, and returns the bar that counts them.
    pub(crate) fn transfer(&self, message: &'static str, total: u64) -> &ProgressBar {
        self.0.set_length(total);
        self.begin(BAR, message);
        &self.0
    }

    /// Begins a step that moves an unknown number of bytes.
    pub(crate) fn counter(&self, message: &'static str) {
        self.begin(COUNTER, message);
    }

    /// Counts bytes of the present step.
    pub(crate) fn add(&self, bytes: u64) {
        self.0.inc(bytes);
    }

    fn begin(&self, template: &str, message: &'static str) {
        let style = ProgressStyle::with_template(template).expect("the template is valid");
        self.0.set_style(style);
        self.0.set_message(message);
        self.0.reset();
    }
}

/// Prints a command's warning to stderr.
pub(crate) fn warn(text: &str) {
    // A failed write to stderr cannot be reported anywhere.
    let _ = writeln!(
        std::io::stderr(),
        "warning: {}",
        telemetry::text::escaped(text)
    );
}
