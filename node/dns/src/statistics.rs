//! Carries a daemon's metrics to the process that serves them. After a change, the daemon sends its whole text, in
//! pieces between two markers.

use parking_lot::Mutex;

const BEGIN: &str = "begin";
const END: &str = "end";
/// A line has less than 250 bytes.
const LINES_PER_PIECE: usize = 64;
/// The daemon is not trusted.
const MAX_BYTES: usize = 1 << 20;

/// `None` outside of the markers, and once the text is too long.
static ARRIVING: Mutex<Option<String>> = Mutex::new(None);
static COMPLETE: Mutex<String> = Mutex::new(String::new());

/// Receives a piece of the daemon's metrics, as [`daemon::Daemon::on_statistics`].
pub fn record_statistics(piece: &str) {
    let mut arriving = ARRIVING.lock();
    match (piece, arriving.take()) {
        (BEGIN, _) => *arriving = Some(String::new()),
        (END, Some(text)) => *COMPLETE.lock() = text,
        (_, text) => *arriving = text.filter(|it| it.len() < MAX_BYTES).map(|it| it + piece),
    }
}

/// The metrics that the daemon has sent last, in the Prometheus text format.
#[must_use]
pub fn daemon_metrics() -> String {
    COMPLETE.lock().clone()
}

pub(crate) fn pieces(text: &str) -> Vec<String> {
    let lines = Vec::from_iter(text.split_inclusive('\n'));
    let mut pieces = vec![BEGIN.to_owned()];
    pieces.extend(lines.chunks(LINES_PER_PIECE).map(<[&str]>::concat));
    pieces.push(END.to_owned());
    pieces
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_text_of_limited_size_replaces_the_metrics() {
        let send = |pieces: &[String]| pieces.iter().for_each(|it| record_statistics(it));
        let text = "a 1\n".repeat(200);
        send(&pieces("interrupted 1\n")[..2]);
        send(&pieces(&text));
        send(&pieces(&"b 1\n".repeat(MAX_BYTES / 2)));
        assert_eq!(daemon_metrics(), text);
    }
}
