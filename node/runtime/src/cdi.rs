//! The Container Device Interface (CDI): resolves device names such as `vendor.com/gpu=0` to edits of a container.
//!
//! The spec files are read for each container that names a device, and never otherwise. Only the edits of its own
//! devices are validated, so a broken file or device fails no other container. The edits apply to [`crate::spec::Spec`],
//! for which a crate that edits OCI configs is of no use.

mod edits;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use proto::cri::ContainerConfig;
use serde_json::Value;

pub(crate) use edits::Edits;

/// A device in a later directory overrides one of the same name in an earlier one.
pub(crate) const DIRECTORIES: [&str; 2] = ["/etc/cdi", "/var/run/cdi"];
const ANNOTATION_PREFIX: &str = "cdi.k8s.io/";
const MAX_FILE_MIB: u64 = 4;
/// The number of broken files that an error names.
const MAX_REPORTED: usize = 4;

/// Why a container cannot get its CDI devices.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("unresolvable CDI devices {name}{}", .skipped.concat())]
    Unresolvable { name: String, skipped: Vec<String> },
    #[error("CDI device {} is defined twice, in {} and {}", .0, .1.display(), .2.display())]
    Conflict(String, PathBuf, PathBuf),
    #[error("failed to apply CDI device {} of {}: {:.512}", .0, .1.display(), .2.to_string())]
    Device(String, PathBuf, #[source] Box<edits::Error>),
}

/// A device in a spec file.
struct Definition {
    path: PathBuf,
    /// The file's edits for all its devices.
    common: Rc<Value>,
    edits: Value,
    /// Another definition's file in the same directory.
    conflict: Option<PathBuf>,
}

/// The devices of a container. Its annotations come from the kubelet and device plugins; a pod's own are on the
/// sandbox, and grant nothing.
pub(crate) fn requested(config: &ContainerConfig) -> Vec<String> {
    let annotations = config.annotations.iter();
    let annotations: BTreeMap<_, _> = annotations
        .filter(|(key, _)| key.starts_with(ANNOTATION_PREFIX))
        .collect();
    let annotated = annotations.into_values().flat_map(|it| it.split(','));
    let names = config
        .cdi_devices
        .iter()
        .map(|it| it.name.as_str())
        .chain(annotated);
    let mut seen = BTreeSet::new();
    names
        .filter(|it| seen.insert(*it))
        .map(str::to_owned)
        .collect()
}

/// The edits for these devices, in their order.
pub(crate) fn resolve(names: &[String], directories: &[impl AsRef<Path>]) -> Result<Edits, Error> {
    let mut edits = Edits::default();
    if names.is_empty() {
        return Ok(edits);
    }
    let wanted: BTreeSet<&String> = names.iter().collect();
    let mut found: HashMap<String, Definition> = HashMap::new();
    let mut skipped = Vec::new();
    for directory in directories {
        found.extend(scan(directory.as_ref(), &wanted, &mut skipped));
    }
    skipped.truncate(MAX_REPORTED);
    let mut applied = BTreeSet::new();
    for name in names {
        let Some(device) = found.remove(name) else {
            return Err(Error::Unresolvable {
                name: name.clone(),
                skipped,
            });
        };
        if let Some(other) = device.conflict {
            return Err(Error::Conflict(name.clone(), other, device.path));
        }
        let failed = |error| Error::Device(name.clone(), device.path.clone(), Box::new(error));
        if applied.insert(device.path.clone()) {
            edits.append(&device.common).map_err(failed)?;
        }
        edits.append(&device.edits).map_err(failed)?;
    }
    Ok(edits)
}

fn scan(
    directory: &Path,
    wanted: &BTreeSet<&String>,
    skipped: &mut Vec<String>,
) -> HashMap<String, Definition> {
    let mut skip = |path: &Path, error: io::Error| {
        if error.kind() != io::ErrorKind::NotFound {
            skipped.push(format!(
                "; failed to read {}: {:.256}",
                path.display(),
                error.to_string()
            ));
        }
    };
    let entries = fs::read_dir(directory).map_err(|error| skip(directory, error));
    let paths = entries.into_iter().flatten().flatten().map(|it| it.path());
    let is_spec = |path: &PathBuf| {
        path.extension()
            .is_some_and(|it| it == "json" || it == "yaml")
    };
    let mut found: HashMap<String, Definition> = HashMap::new();
    for path in BTreeSet::from_iter(paths.filter(is_spec)) {
        let Ok(spec) = read(&path).map_err(|error| skip(&path, error)) else {
            continue;
        };
        let (kind, common) = (
            spec["kind"].as_str().unwrap_or_default(),
            Rc::new(spec["containerEdits"].clone()),
        );
        if !wanted.iter().any(|it| it.starts_with(kind)) {
            continue;
        }
        for device in spec["devices"].as_array().into_iter().flatten() {
            let name = match &device["name"] {
                Value::String(name) => format!("{kind}={name}"),
                // An unquoted index in YAML.
                name => format!("{kind}={name}"),
            };
            if wanted.contains(&name) {
                let definition = Definition {
                    path: path.clone(),
                    common: common.clone(),
                    edits: device["containerEdits"].clone(),
                    conflict: found.remove(&name).map(|it| it.path),
                };
                found.insert(name, definition);
            }
        }
    }
    found
}

fn read(path: &Path) -> io::Result<Value> {
    let mut bytes = Vec::new();
    let mut file = beneath::open_regular(path)?.take((MAX_FILE_MIB << 20) + 1);
    file.read_to_end(&mut bytes)?;
    if file.limit() == 0 {
        return Err(io::Error::other(format!(
            "it is larger than {MAX_FILE_MIB} MiB"
        )));
    }
    let mut spec: Value = match serde_json::from_slice(&bytes) {
        Ok(spec) => spec,
        Err(_) => {
            gocompat::yaml::read(&bytes)
                .map_err(io::Error::other)?
                .value
        }
    };
    let version = spec["cdiVersion"].as_str().unwrap_or_default();
    if !matches!(
        version.trim_start_matches('v').split_once('.'),
        Some(("0" | "1", _))
    ) {
        return Err(io::Error::other(format!(
            "cdiVersion {version:?} is not supported"
        )));
    }
    if !spec["kind"].as_str().is_some_and(|it| it.contains('/')) {
        return Err(io::Error::other("its kind is not of the form vendor/class"));
    }
    drop_nulls(&mut spec);
    Ok(spec)
}

/// Go writes an empty list as `null`.
fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, it| !it.is_null());
            fields.values_mut().for_each(drop_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}
