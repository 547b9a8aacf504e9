//! Env files in a pod's volumes, which `fileKeyRef` takes values from.
//!
//! A file has comments and entries of the form `NAME='value'`. A value is literal, and may span lines. The dotenv crates
//! do not fit: they accept other quoting, and substitute the variables of the kubelet's own process.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;

use k8s_openapi::api::core::v1::FileKeySelector;

use super::Variables;
use crate::base::budget::{Budget, Exceeded};
use crate::host::pod_dir::{VolumeLocation, VolumeLocations};

const FILE_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("its volume is not mounted")]
    Volume,
    #[error("line {0} does not have the form NAME='value'")]
    Syntax(usize),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Exceeded(#[from] Exceeded),
}

/// The env files of one container. Each is read once.
pub(super) struct EnvFiles<'a> {
    volumes: &'a VolumeLocations,
    /// By volume and path.
    parsed: BTreeMap<(String, String), Variables>,
    budget: Budget,
}

impl<'a> EnvFiles<'a> {
    pub(super) fn new(volumes: &'a VolumeLocations) -> Self {
        Self {
            volumes,
            parsed: BTreeMap::new(),
            budget: Budget::for_variables(),
        }
    }

    /// The selected value; `None` if the file or the key is missing.
    pub(super) fn get(&mut self, selector: &FileKeySelector) -> Result<Option<String>, Error> {
        let Some(VolumeLocation::Path(volume)) = self.volumes.get(&selector.volume_name) else {
            return Err(Error::Volume);
        };
        let variables = match self
            .parsed
            .entry((selector.volume_name.clone(), selector.path.clone()))
        {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let root = beneath::Root::volume(volume).map_err(io::Error::from)?;
                let bytes = match root
                    .read(&selector.path, FILE_BYTES_MAX)
                    .map_err(io::Error::from)
                {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
                    read => read?,
                };
                self.budget.spend(bytes.len())?;
                new.insert(parse(&String::from_utf8_lossy(&bytes))?)
            }
        };
        Ok(variables.get(&selector.key).cloned())
    }
}

fn parse(text: &str) -> Result<Variables, Error> {
    let (mut variables, mut rest) = (Variables::new(), text.trim_start());
    while !rest.is_empty() {
        let invalid =
            move || Error::Syntax(text[..text.len() - rest.len()].matches('\n').count() + 1);
        if !rest.starts_with('#') {
            let (name, value, after) = entry(rest).ok_or_else(invalid)?;
            variables
                .entry(name.to_owned())
                .or_insert_with(|| value.to_owned());
            rest = after;
        }
        let (trailer, next) = rest.split_once('\n').unwrap_or((rest, ""));
        if trailer.trim_start().starts_with(|it| it != '#') {
            return Err(invalid());
        }
        rest = next.trim_start();
    }
    Ok(variables)
}

/// The name and the value at the start of `text`, and what follows them.
fn entry(text: &str) -> Option<(&str, &str, &str)> {
    let (name, rest) = text.split_once('=')?;
    let rest = rest.trim_start_matches([' ', '\t']);
    let (value, rest) = match rest.strip_prefix('\'') {
        Some(quoted) => quoted.split_once('\'')?,
        None => ("", rest),
    };
    (!name.is_empty() && !name.contains('\n')).then_some((name.trim_end(), value, rest))
}
