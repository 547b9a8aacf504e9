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
    pub(super) fn get(&mut self, selector: &FileKeySelector) -> Result<Option<Vec<u8>>, Error> {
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
                new.insert(parse(&bytes)?)
            }
        };
        Ok(variables.get(&selector.key).cloned())
    }
}

fn parse(text: &[u8]) -> Result<Variables, Error> {
    let (mut variables, mut rest) = (Variables::new(), text.trim_ascii_start());
    while !rest.is_empty() {
        let before = &text[..text.len() - rest.len()];
        let invalid = || Error::Syntax(before.split(|it| *it == b'\n').count());
        if !rest.starts_with(b"#") {
            let (name, value, after) = entry(rest).ok_or_else(invalid)?;
            variables
                .entry(String::from_utf8_lossy(name).into_owned())
                .or_insert_with(|| value.to_owned());
            rest = after;
        }
        let (trailer, next) = split_at_first(rest, b'\n').unwrap_or((rest, &[]));
        if !matches!(trailer.trim_ascii_start(), [] | [b'#', ..]) {
            return Err(invalid());
        }
        rest = next.trim_ascii_start();
    }
    Ok(variables)
}

/// The name and the value at the start of `text`, and what follows them.
fn entry(text: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let (name, mut rest) = split_at_first(text, b'=')?;
    while let [b' ' | b'\t', after @ ..] = rest {
        rest = after;
    }
    let (value, rest) = match rest.strip_prefix(b"'") {
        Some(quoted) => split_at_first(quoted, b'\'')?,
        None => (&[][..], rest),
    };
    (!name.is_empty() && !name.contains(&b'\n')).then_some((name.trim_ascii_end(), value, rest))
}

fn split_at_first(text: &[u8], separator: u8) -> Option<(&[u8], &[u8])> {
    let index = text.iter().position(|it| *it == separator)?;
    Some((&text[..index], &text[index + 1..]))
}
