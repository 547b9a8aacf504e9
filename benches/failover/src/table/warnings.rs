//! Finds the warning that names a fault's cause in the members' logs.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::Fault;

const LEVELS: [&str; 5] = ["warn", "error", "dpanic", "panic", "fatal"];
/// Phrases with which a log line reports an unreachable member.
const UNREACHABLE: [&str; 8] = [
    "reach",
    "connect",
    "dial",
    "inactive",
    "unhealthy",
    "stream",
    "timeout",
    "timed out",
];

/// The message of the first warning or error in `log` that names the cause of `fault`.
///
/// For a member that is out of reach, the line must contain one of `peers`: the IDs and addresses of the members on the
/// other side of the fault, as seen from the log's writer.
pub(super) fn cause(fault: Fault, log: &str, peers: &[String]) -> Option<String> {
    log.lines().find_map(|line| {
        let mut entry: Value = serde_json::from_str(line).ok()?;
        let fields = entry.as_object_mut()?;
        if !LEVELS.contains(&fields.get("level")?.as_str()?) {
            return None;
        }
        // Names of fields, source files and the data directory would match by accident.
        fields.retain(|name, _| {
            !["caller", "stacktrace", "logger", "target"].contains(&name.as_str())
        });
        let values = fields.values().map(Value::to_string);
        let text = values.collect::<Vec<_>>().join(" ").to_lowercase();
        let text = text.replace("pintle-disk-", "");
        let has = |words: &[&str]| words.iter().any(|word| text.contains(word));
        let names_peer = peers.iter().any(|peer| text.contains(peer));
        let named = match fault {
            Fault::SlowDisk | Fault::StalledDisk => has(&["disk", "fsync", "fdatasync"]),
            Fault::FullDisk => has(&["no space", "disk is full", "full disk"]),
            Fault::Removed => has(&["removed"]),
            Fault::FailedJoin => {
                has(&["mismatch", "cluster id"]) || names_peer && has(&UNREACHABLE)
            }
            Fault::Distance(_) => has(&["round trip", "round-trip", "latency"]),
            Fault::SlowLink => names_peer && (has(&["slow", "overloaded"]) || has(&UNREACHABLE)),
            _ => names_peer && has(&UNREACHABLE),
        };
        let message = fields.get("msg").and_then(Value::as_str);
        named.then(|| message.unwrap_or(line).to_owned())
    })
}
