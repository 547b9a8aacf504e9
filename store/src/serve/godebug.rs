//! Emulates `GODEBUG=http2debug=2`: prints the header fields of each HTTP/2 request to stderr, one per line, as etcd's
//! Go runtime does.

#[cfg(test)]
mod tests;

use std::io::Write as _;

use http::{Request, Version};

/// Returns whether `GODEBUG` enables HTTP/2 debugging.
pub(super) fn is_enabled() -> bool {
    let settings = std::env::var("GODEBUG").unwrap_or_default();
    settings.split(',').any(|setting| setting == "http2debug=2")
}

/// Prints a request's header fields.
pub(super) fn log_headers<B>(request: &Request<B>) {
    if request.version() != Version::HTTP_2 {
        return;
    }
    let uri = request.uri();
    let pseudo = [
        (":method", request.method().as_str()),
        (":scheme", uri.scheme_str().unwrap_or_default()),
        (":path", uri.path()),
        (
            ":authority",
            uri.authority().map_or("", |authority| authority.as_str()),
        ),
    ];
    let mut text = String::new();
    for (name, value) in pseudo {
        text += &line(name, value.as_bytes());
    }
    for (name, value) in request.headers() {
        text += &line(name.as_str(), value.as_bytes());
    }
    // A closed stderr is ignored.
    let _ = std::io::stderr().lock().write_all(text.as_bytes());
}

fn line(name: &str, value: &[u8]) -> String {
    let value = value.escape_ascii();
    format!("http2: decoded hpack field header field \"{name}\" = \"{value}\"\n")
}
