//! CNI configuration: loads the ordered plugin list, and builds each plugin's input.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::network::{self, BUILT_IN_PLUGIN, Mode, Pod, Protocol};

/// A plugin chain, as in a `.conflist`. Other config files are chains of one plugin.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::network) struct List {
    #[serde(default)]
    pub(super) cni_version: String,
    /// `cniVersions`, which overrides the version above.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    cni_versions: Vec<String>,
    pub(super) name: String,
    #[serde(default)]
    pub(super) disable_check: bool,
    #[serde(default, rename = "disableGC")]
    pub(super) disable_gc: bool,
    pub(super) plugins: Vec<Map<String, Value>>,
}

/// The newest supported version of the CNI specification.
const MAX_VERSION: &str = "1.1.0";

/// Why a config file is skipped.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Read(std::io::Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("no plugins listed")]
    NoPlugins,
    #[error("plugin type is missing or is a path")]
    InvalidType,
}

/// Finds the active config: the first valid file by name, as in containerd. Fails if there are files but none is valid.
///
/// The built-in bridge ignores the files of other networks, so a chain for it has [`BUILT_IN_PLUGIN`] in its file name.
pub(super) fn find(directory: &Path, mode: Mode) -> Result<Option<List>, network::Error> {
    let Ok(entries) = fs::read_dir(directory) else {
        return Ok(None);
    };
    let mut paths: Vec<PathBuf> = entries
        .filter_map(|entry| Some(entry.ok()?.path()))
        .filter(|path| {
            let extension = path.extension().and_then(|extension| extension.to_str());
            matches!(extension, Some("conf" | "conflist" | "json"))
        })
        .collect();
    if mode == Mode::Bridge {
        paths.retain(|it| {
            it.file_name()
                .is_some_and(|name| name.to_string_lossy().contains(BUILT_IN_PLUGIN))
        });
    }
    paths.sort();
    let mut first_error = None;
    for path in paths {
        let read = fs::read(&path).map_err(Error::Read);
        match read.and_then(|bytes| parse(&bytes)) {
            Ok(list)
                if mode != Mode::Auto && list.starts_with_bridge() != (mode == Mode::Bridge) => {}
            Ok(list) => return Ok(Some(list)),
            Err(error) => {
                first_error.get_or_insert_with(|| {
                    format!("failed to load CNI config {}: {error}", path.display())
                });
            }
        }
    }
    first_error.map_or(Ok(None), |text| Err(network::Error::Configuration(text)))
}

fn parse(bytes: &[u8]) -> Result<List, Error> {
    let file: Map<String, Value> = serde_json::from_slice(bytes)?;
    let file = if file.contains_key("plugins") {
        file
    } else {
        let version = file.get("cniVersion").cloned().unwrap_or_default();
        let name = file.get("name").cloned().unwrap_or_default();
        let list = json!({"cniVersion": version.as_str().unwrap_or_default(), "name": name, "plugins": [file]});
        let Value::Object(list) = list else {
            unreachable!("it was written as an object")
        };
        list
    };
    let mut list: List = serde_json::from_value(file.into())?;
    if list.plugins.is_empty() {
        return Err(Error::NoPlugins);
    }
    if list.plugins.iter().any(|plugin| kind(plugin).is_none()) {
        return Err(Error::InvalidType);
    }
    let newest = list
        .cni_versions
        .drain(..)
        .filter(|version| numbers(version) <= numbers(MAX_VERSION))
        .max_by_key(|version| numbers(version));
    list.cni_version = newest.unwrap_or(list.cni_version);
    if list.cni_version.is_empty() {
        "0.1.0".clone_into(&mut list.cni_version);
    }
    Ok(list)
}

/// A plugin's `type`, which is the name of its binary.
pub(super) fn kind(plugin: &Map<String, Value>) -> Option<&str> {
    let kind = plugin.get("type")?.as_str()?;
    (!kind.is_empty() && !kind.contains('/') && kind != "..").then_some(kind)
}

fn numbers(version: &str) -> Vec<u32> {
    version.split('.').map(|n| n.parse().unwrap_or(0)).collect()
}

/// Gives a plugin the value of a capability.
pub(super) fn set_runtime_config(plugin: &mut Map<String, Value>, capability: &str, value: Value) {
    let config = plugin.entry("runtimeConfig").or_insert(Value::Null);
    if !config.is_object() {
        *config = Value::Null;
    }
    config[capability] = value;
}

impl List {
    /// Whether the plugins are chained to the built-in bridge.
    pub(in crate::network) fn starts_with_bridge(&self) -> bool {
        self.plugins.first().and_then(kind) == Some(BUILT_IN_PLUGIN)
    }

    /// The plugins that are programs.
    pub(super) fn programs(&self) -> &[Map<String, Value>] {
        &self.plugins[usize::from(self.starts_with_bridge())..]
    }

    /// Whether the list's CNI version is at least `since`.
    pub(super) fn supports_version(&self, since: &str) -> bool {
        numbers(&self.cni_version) >= numbers(since)
    }

    /// A plugin's stdin: its config, and the fields that the runtime injects.
    pub(super) fn plugin_input(
        &self,
        plugin: &Map<String, Value>,
        pod: Option<&Pod>,
        previous: Option<&Value>,
        more: Option<(&str, Value)>,
    ) -> Value {
        let mut input = plugin.clone();
        input.insert("name".to_owned(), self.name.clone().into());
        input.insert("cniVersion".to_owned(), self.cni_version.clone().into());
        if let Some(previous) = previous {
            input.insert("prevResult".to_owned(), previous.clone());
        }
        if let Some((key, value)) = more {
            input.insert(key.to_owned(), value);
        }
        let capabilities = plugin.get("capabilities").and_then(Value::as_object);
        let maps = capabilities.and_then(|c| c.get("portMappings")?.as_bool()) == Some(true);
        let ports = pod.map(mappings).filter(|ports| maps && !ports.is_empty());
        if let Some(ports) = ports {
            set_runtime_config(&mut input, "portMappings", ports.into());
        }
        // Only the runtime reads this field.
        input.remove("capabilities");
        input.into()
    }
}

fn mappings(pod: &Pod) -> Vec<Value> {
    let ports = pod.ports.iter().filter(|port| port.host_port != 0);
    ports
        .map(|port| {
            json!({
                "hostPort": port.host_port,
                "containerPort": port.container_port,
                "protocol": match port.protocol {
                    Protocol::Tcp => "tcp",
                    Protocol::Udp => "udp",
                    Protocol::Sctp => "sctp",
                },
                "hostIP": port.host_ip.map(|ip| ip.to_string()).unwrap_or_default(),
            })
        })
        .collect()
}
