//! Warnings about settings that are accepted but have no effect.

use serde_json::Value;

use super::flags::{ALL, File, Status};
use super::gates::KNOWN;
use super::settings::Settings;
use super::{Notice, NoticeLevel};

/// The feature gates without effect: the actual behaviour, and the value that matches it.
#[rustfmt::skip]
const GATES: [(&str, &str, Option<bool>); 6] = [
    ("FastLeaseKeepAlive", "there is only one way to renew a lease", Some(true)),
    ("LeaseCheckpoint", "the remaining TTL of leases is always checkpointed", Some(true)),
    ("LeaseCheckpointPersist", "lease checkpoints are always persisted", Some(true)),
    ("PriorityRequest", "a fixed share of the backlog is kept for leases, compaction and membership", None),
    ("StopGRPCServiceOnDefrag", "defragmentation never pauses the member", Some(false)),
    ("TxnModeWriteWithSharedBuffer", "there is no bbolt buffer", None),
];

/// The warning about one setting, worded as in every other role.
fn notice(setting: &str, instead: &str) -> Notice {
    Notice::new(
        NoticeLevel::Warn,
        &format!("{setting} has no effect: {instead}"),
        &[],
    )
}

/// Warns of each setting without effect that differs from its default.
pub(super) fn check(settings: &Settings, notices: &mut Vec<Notice>) {
    for key in &settings.unknown_keys {
        notices.push(notice(
            &format!("config field {key}"),
            "it is unknown or not implemented",
        ));
    }
    let defaults = Settings::new();
    for (at, flag) in ALL.iter().enumerate() {
        // The flags that etcd has dropped have neither help nor a value.
        let is_set = settings.value(at) != defaults.value(at) || flag.help.is_empty();
        if let Status::NoEffect(instead) = flag.status
            && settings.given_at(at)
            && is_set
        {
            notices.push(notice(&format!("--{}", flag.name), instead));
        }
    }
    let gates = settings.gates();
    for (name, instead, anyway) in GATES {
        let is_on = gates.enabled(name);
        let is_default = KNOWN
            .iter()
            .any(|(known, _, default)| (*known, *default) == (name, is_on));
        if !is_default && anyway != Some(is_on) {
            notices.push(notice(&format!("--feature-gates={name}={is_on}"), instead));
        }
    }
    for name in settings.list("cipher-suites") {
        if tls::is_known_but_not_offered(name) {
            notices.push(notice(
                &format!("--cipher-suites={name}"),
                "this suite is never offered",
            ));
        }
    }
}

/// The keys of a config file that have a value but name no setting.
pub(super) fn unknown_keys(root: &Value) -> Vec<String> {
    let set_keys = |map: &Value| -> Vec<String> {
        let entries = map.as_object().into_iter().flatten();
        entries
            .filter(|(_, value)| !value.is_null())
            .map(|(key, _)| key.clone())
            .collect()
    };
    let mut unknown = Vec::new();
    for key in set_keys(root) {
        let in_section = ALL.iter().filter_map(|flag| match flag.file {
            File::In(section, name) if section.eq_ignore_ascii_case(&key) => Some(name),
            _ => None,
        });
        let in_section: Vec<&str> = in_section.collect();
        if in_section.is_empty() {
            if !ALL
                .iter()
                .any(|flag| flag.file == File::Same && flag.name.eq_ignore_ascii_case(&key))
            {
                unknown.push(key);
            }
            continue;
        }
        for inner in set_keys(&root[&key]) {
            if !in_section
                .iter()
                .any(|name| name.eq_ignore_ascii_case(&inner))
            {
                unknown.push(format!("{key}.{inner}"));
            }
        }
    }
    unknown
}
