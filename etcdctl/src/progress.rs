//! Progress bars and spinners for long operations, shown on stderr only if it is a terminal.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

/// The redraw interval of a spinner.
const TICK_INTERVAL: Duration = Duration::from_millis(100);

/// A progress bar for `total` bytes.
pub(crate) fn of_bytes(total: u64) -> ProgressBar {
    let template = "{bar:40} {bytes}/{total_bytes} {bytes_per_sec} {eta}";
    styled(ProgressBar::new(total), template)
}

/// Creates a spinner, labelled `what`, for an operation of unknown duration.
pub(crate) fn of_unknown(what: String) -> ProgressBar {
    let spinner =
        styled(ProgressBar::new_spinner(), "{spinner} {msg} {elapsed}").with_message(what);
    spinner.enable_steady_tick(TICK_INTERVAL);
    spinner
}

/// A spinner that counts keys.
pub(crate) fn of_keys(what: String) -> ProgressBar {
    let template = "{spinner} {msg} {pos} keys {elapsed}";
    let spinner = styled(ProgressBar::new_spinner(), template).with_message(what);
    spinner.enable_steady_tick(TICK_INTERVAL);
    spinner
}

fn styled(bar: ProgressBar, template: &str) -> ProgressBar {
    // The templates are constant and valid, so the fallback is never used.
    match ProgressStyle::with_template(template) {
        Ok(style) => bar.with_style(style),
        Err(_) => bar,
    }
}
