//! Formats OS errors as Go does, because users and tests know runc's messages.

use std::io;

/// Formats an OS error as Go does, such as `no such file or directory`.
pub(crate) fn os(error: &io::Error) -> String {
    let text = error.to_string();
    match error.raw_os_error() {
        Some(_) => {
            let text = text.split(" (os error").next().unwrap_or(&text);
            text[..1].to_lowercase() + &text[1..]
        }
        None => text,
    }
}
