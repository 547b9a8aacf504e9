//! The ways in which backends and nginx read a request's path.

use percent_encoding::percent_decode_str;

/// As nginx matches it: decoded, and without repeated slashes.
pub(crate) fn decoded(path: &str) -> Vec<u8> {
    let mut bytes: Vec<u8> = percent_decode_str(path).collect();
    bytes.dedup_by(|a, b| *a == b'/' && *b == b'/');
    bytes
}

/// Whether some backend would find `..` in a decoded path.
pub(crate) fn has_parent_segment(path: &[u8]) -> bool {
    path.split(|it| b"/\\".contains(it))
        .any(|it| it == b".." || it.starts_with(b"..;"))
}

/// As the most lenient backend reads it: decoded, in lower case, and without empty segments, dot segments and path
/// parameters.
pub(crate) fn canonical(path: &str) -> String {
    simplified(path, true)
}

/// The canonical form, and the same for a backend that takes `..` as a name.
pub(crate) fn readings(path: &str) -> [String; 2] {
    [true, false].map(|it| simplified(path, it))
}

fn simplified(path: &str, resolves_parents: bool) -> String {
    let decoded = percent_decode_str(path).decode_utf8_lossy().to_lowercase();
    let mut segments = Vec::new();
    for segment in decoded.split(['/', '\\']) {
        match segment.split(';').next().unwrap_or_default() {
            "" | "." => {}
            ".." if resolves_parents => drop(segments.pop()),
            name => segments.push(name),
        }
    }
    segments.into_iter().flat_map(|name| ["/", name]).collect()
}
