//! `pintle.upgrade`: the record of an upgrade that can be rolled back. The replaced binary lies beside the new one.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

use super::binary;
use super::launch::{Launch, Service};
use crate::state::data_dir::UPGRADE;
use crate::state::release::Release;

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) from: Release,
    pub(super) to: Release,
    pub(super) executable: PathBuf,
    /// The copy of the replaced binary.
    pub(super) previous: PathBuf,
    pub(super) service: Option<Service>,
}

impl Record {
    /// Copies the binary that runs. A package manager may have replaced its file already.
    pub(super) fn new(launch: &Launch, from: Release, to: Release) -> anyhow::Result<Self> {
        let staged = binary::stage(&launch.running, &launch.executable)?;
        let mut previous = launch.executable.clone().into_os_string();
        previous.push(format!("-{from}-{:08x}", rand::random::<u32>()));
        let previous = PathBuf::from(previous);
        binary::install(staged, &previous)?;
        Ok(Self {
            from,
            to,
            executable: launch.executable.clone(),
            previous,
            service: launch.service(),
        })
    }

    pub(super) fn read(data_dir: &Path) -> anyhow::Result<Option<Self>> {
        let path = data_dir.join(UPGRADE);
        let failed = || format!("failed to read {}", path.display());
        match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            bytes => serde_json::from_slice(&bytes.with_context(failed)?).with_context(failed),
        }
    }

    pub(super) fn write(&self, data_dir: &Path) -> anyhow::Result<()> {
        let path = data_dir.join(UPGRADE);
        osutil::fs::write_private(&path, &serde_json::to_vec(self)?)
            .with_context(|| format!("failed to write {}", path.display()))
    }

    pub(super) fn remove(data_dir: &Path) -> anyhow::Result<()> {
        let path = data_dir.join(UPGRADE);
        fs::remove_file(&path).with_context(|| format!("failed to remove {}", path.display()))
    }

    /// Deletes the replaced binary.
    pub(super) fn delete_binary(&self) {
        // One that is left only takes space.
        let _ = fs::remove_file(&self.previous);
    }
}

#[test]
fn version_1_opens() {
    let directory = tempfile::tempdir().unwrap();
    let text = r#"{"from":"0.1.2","to":"0.1.3","executable":"/bin/pintle","previous":"/bin/pintle-0.1.2-00112233"}"#;
    fs::write(directory.path().join(UPGRADE), text).unwrap();
    assert_eq!(
        Record::read(directory.path()).unwrap().unwrap().from,
        Release::UNRECORDED
    );
}
