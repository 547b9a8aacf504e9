//! Warnings about files and `hosts.toml` settings in a `certs.d` directory that have no effect.

use std::fs;
use std::path::{Path, PathBuf};

use toml::{Table, Value};
use unenforced::Warnings;

/// The warnings about all registries below `root`. A file that cannot be parsed fails the pulls that need it.
pub(crate) fn check(root: &Path) -> Warnings {
    let mut warnings = Warnings::default();
    for directory in entries(root) {
        let path = directory.join("hosts.toml");
        let Ok(text) = fs::read_to_string(&path) else {
            for file in entries(&directory) {
                if file
                    .extension()
                    .is_some_and(|it| it == "crt" || it == "cert")
                {
                    warnings.add(
                        file.display(),
                        "only certificates that a hosts.toml names as ca are read",
                    );
                }
            }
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

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

fn options(options: &Table, prefix: &str, warnings: &mut Warnings) {
    let is_strings = |value: &Value| match value {
        Value::Array(items) => items.iter().all(Value::is_str),
        one => one.is_str(),
    };
    for (key, value) in options {
        let instead = match key.as_str() {
            "ca" | "capabilities" if is_strings(value) => continue,
            "skip_verify" | "override_path" if value.is_bool() => continue,
            "header"
                if value
                    .as_table()
                    .is_some_and(|it| it.values().all(is_strings)) =>
            {
                continue;
            }
            "ca" | "capabilities" | "skip_verify" | "override_path" | "header" | "server"
            | "host" => "its value has the wrong type or place",
            "client" => "no client certificate is sent to the registry",
            _ => "it is unknown or not implemented",
        };
        warnings.add(format_args!("{prefix}{key}"), instead);
    }
}
