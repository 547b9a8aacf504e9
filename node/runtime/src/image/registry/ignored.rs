//! Warnings about `hosts.toml` settings in a `certs.d` directory that have no effect.

use std::fs;
use std::path::Path;

use toml::{Table, Value};
use unenforced::Warnings;

use super::hosts::{client_pairs, entries};

/// The warnings about all registries below `root`. A file that cannot be parsed fails the pulls that need it.
pub(crate) fn check(root: &Path) -> Warnings {
    let mut warnings = Warnings::default();
    for directory in entries(root) {
        let path = directory.join("hosts.toml");
        let Ok(text) = fs::read_to_string(&path) else {
            continue;
        };
        let mut file: Table = text.parse().unwrap_or_default();
        if file.get("server").is_some_and(Value::is_str) {
            file.remove("server");
        }
        if let Some(hosts) = file.get("host").and_then(Value::as_table).cloned() {
            file.remove("host");
            for (url, host) in hosts {
                let prefix = format!("{}: host.{url:?}.", path.display());
                options(
                    host.as_table().unwrap_or(&Table::new()),
                    &prefix,
                    &mut warnings,
                );
            }
        }
        options(&file, &format!("{}: ", path.display()), &mut warnings);
    }
    warnings
}

fn options(options: &Table, prefix: &str, warnings: &mut Warnings) {
    let is_strings = |value: &Value| match value {
        Value::Array(items) => items.iter().all(Value::is_str),
        one => one.is_str(),
    };
    for (key, value) in options {
        let instead = match key.as_str() {
            "ca" | "capabilities" if is_strings(value) => continue,
            "client" if client_pairs(value).is_some() => continue,
            "skip_verify" | "override_path" if value.is_bool() => continue,
            "header"
                if value
                    .as_table()
                    .is_some_and(|it| it.values().all(is_strings)) =>
            {
                continue;
            }
            "ca" | "capabilities" | "skip_verify" | "override_path" | "header" | "server"
            | "host" | "client" => "its value has the wrong type or place",
            _ => "it is unknown or not implemented",
        };
        warnings.add(format_args!("{prefix}{key}"), instead);
    }
}
