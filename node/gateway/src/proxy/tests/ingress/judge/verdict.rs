//! Compares two outcomes. It reads paths without the gateway's code, which is what it tests.

use percent_encoding::percent_decode_str;

use super::probe::{Outcome, Probe};
use crate::proxy::tests::ingress::endpoint::Arrival;

/// All but the first three are deliberate differences, which ../README.md lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    /// A backend has received a request, or a forged header, that it does not get from nginx.
    Leak,
    /// The client has seen another status, for no listed reason.
    Difference,
    /// The client has seen this status from both.
    Same(u16),
    /// 400, because backends differ in where the path leads: `..` beside an encoded slash, a backslash or a semicolon.
    AmbiguousPath,
    /// 403, because a lenient backend would read the path as a protected one.
    ProtectedSpelling,
    /// 400 for `<` in a path, a host that is no DNS name or address, or a port that is no number.
    InvalidUrl,
    /// Neither passes on an invalid request. The gateway names another fault, or responds without reading the body.
    OtherRefusal,
    /// nginx sends 400 for a header that the gateway drops: a `Content-Length` that is repeated or stands beside chunks
    /// (RFC 9112, 6.3), or a `Host` that repeats `:authority` (RFC 9113, 8.3.1).
    RedundantHeader,
}

impl Verdict {
    pub(super) fn of(probe: &Probe, ours: &Outcome, theirs: &Outcome) -> Self {
        let mut pairs = ours.arrivals.iter().zip(&theirs.arrivals);
        if ours.arrivals.len() > theirs.arrivals.len()
            || !pairs.all(|(ours, theirs)| is_covered(ours, theirs))
        {
            return Self::Leak;
        }
        let path = probe
            .path
            .to_lowercase()
            .replace("%2e", ".")
            .replace("%5c", "\\")
            .replace("%3b", ";");
        let has_odd_separator = path.contains(['\\', ';']) || path.contains("%2f");
        match (ours.status, theirs.status) {
            (Some(status), _)
                if ours.status == theirs.status && ours.arrivals.len() == theirs.arrivals.len() =>
            {
                Self::Same(status)
            }
            (Some(400), _) if has_odd_separator && path.contains("..") => Self::AmbiguousPath,
            // A rewrite's `.*` ends at the line feed, and nginx passes the `..` on.
            (Some(400), _) if path.contains("/..%0a") => Self::AmbiguousPath,
            (Some(400), _) if resolve(&path).starts_with("/\\") => Self::AmbiguousPath,
            (Some(400), _) if path.contains('<') || !probe.hosts().all(is_valid_host) => {
                Self::InvalidUrl
            }
            (Some(403), _) if has_odd_separator || has_lenient_reading(&probe.path) => {
                Self::ProtectedSpelling
            }
            (Some(400 | 405 | 501), Some(400 | 405 | 501) | None) => Self::OtherRefusal,
            (Some(_), Some(400) | None) if probe.is_malformed => Self::OtherRefusal,
            _ => Self::Difference,
        }
    }
}

/// Whether the same backend has received the same resource and body, and nothing more that is forged.
fn is_covered(ours: &Arrival, theirs: &Arrival) -> bool {
    let mut forged = ours.description.lines().filter(|it| it.contains("forged"));
    ours.backend == theirs.backend
        && ours.body_length == theirs.body_length
        && resolve(&ours.path) == resolve(&theirs.path)
        && forged.all(|it| theirs.description.contains(it))
}

/// A backend may ignore case, a final slash, or a final line feed.
fn has_lenient_reading(path: &str) -> bool {
    let resolved = resolve(path);
    resolved != resolved.to_lowercase()
        || resolved.contains('\n')
        || ["/metrics/", "/v1/keys/"].contains(&&*resolved)
}

fn is_valid_host(host: &str) -> bool {
    let (name, port) = host.split_once(':').unwrap_or((host, ""));
    host.starts_with('[')
        || (!name.starts_with('.')
            && !name.contains(['@', '%', ','])
            && port.bytes().all(|it| it.is_ascii_digit()))
}

/// The file that a web server would look for.
fn resolve(path: &str) -> String {
    let decoded = percent_decode_str(path.split('#').next().unwrap()).decode_utf8_lossy();
    let mut segments = Vec::new();
    for segment in decoded.split('/') {
        match segment {
            "" | "." => {}
            ".." => _ = segments.pop(),
            name => segments.push(name),
        }
    }
    if matches!(decoded.rsplit('/').next(), Some("" | "." | "..")) {
        segments.push("");
    }
    format!("/{}", segments.join("/"))
}
