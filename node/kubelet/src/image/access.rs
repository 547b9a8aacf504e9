//! Which pods may use an image that is on the node. One that was pulled with a pull secret is only for pods that have the
//! same credentials; any other pod has to pull it itself, which shows that the registry lets it. Source of the rules:
//! Kubernetes' KEP-2535, with its default policy: an image without a record, such as an imported one, is for all.
//!
//! ```text
//! <root>/image-access/pulled/<hash of an image's ID>    hashes of the credentials that have pulled it, or `*`
//! <root>/image-access/pulling/<hash of an image's name> that name, while a pull with a secret is in progress
//! ```

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::{fs, io};

use osutil::fs::{create_private_dir, write_private};
use parking_lot::Mutex;
use proto::cri::AuthConfig;
use sha2::{Digest as _, Sha256};

/// In a record: the image was pulled without a pull secret.
const EVERYONE: &str = "*";

/// The records of a node.
#[derive(Debug)]
pub(super) struct Access {
    pulled: PathBuf,
    pulling: PathBuf,
    /// The number of unfinished pulls, by image name. Its lock also serializes changes to the files.
    pulls: Mutex<HashMap<String, usize>>,
}

/// A pull with a pull secret. Without [`Pull::finish`] its note stays, since the runtime may still complete it.
pub(super) struct Pull<'a> {
    access: &'a Access,
    name: &'a str,
}

impl Access {
    pub(super) fn new(root_dir: &Path) -> Self {
        let directory = root_dir.join("image-access");
        Self {
            pulled: directory.join("pulled"),
            pulling: directory.join("pulling"),
            pulls: Mutex::default(),
        }
    }

    /// Whether a pod with these credentials may use the image `id`; `None` if there is no record of it.
    pub(super) fn allows(&self, id: &str, credentials: &[AuthConfig]) -> io::Result<Option<bool>> {
        let mut held = credentials.iter().map(fingerprint);
        let record = self.read(id)?;
        Ok(record.map(|it| it.contains(EVERYONE) || held.any(|hash| it.contains(&hash))))
    }

    /// The names of the images whose pulls with a secret are in progress, or were interrupted.
    pub(super) fn unfinished(&self) -> io::Result<Vec<String>> {
        let _pulls = self.pulls.lock();
        match fs::read_dir(&self.pulling) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            entries => entries?.map(|it| fs::read_to_string(it?.path())).collect(),
        }
    }

    /// Notes a pull before it starts, so that its image is never taken for one without a record.
    pub(super) fn begin<'a>(&'a self, name: &'a str) -> io::Result<Pull<'a>> {
        let mut pulls = self.pulls.lock();
        let file = self.pulling.join(hash(name));
        // The note of an interrupted pull outlasts this one.
        if !pulls.contains_key(name) {
            let is_interrupted = file.exists();
            create_private_dir(&self.pulling)?;
            write_private(&file, name.as_bytes())?;
            pulls.insert(name.to_owned(), usize::from(is_interrupted));
        }
        *pulls.entry(name.to_owned()).or_default() += 1;
        Ok(Pull { access: self, name })
    }

    /// Records that the image `id` was pulled with these credentials, or without a pull secret.
    pub(super) fn grant(&self, id: &str, credentials: Option<&AuthConfig>) -> io::Result<()> {
        let _pulls = self.pulls.lock();
        let mut record = self.read(id)?.unwrap_or_default();
        // Most nodes have no private image, and then need no record.
        let is_needed = credentials.is_some() || self.pulled.exists() || self.pulling.exists();
        if is_needed && record.insert(credentials.map_or(EVERYONE.to_owned(), fingerprint)) {
            create_private_dir(&self.pulled)?;
            let lines = Vec::from_iter(record).join("\n");
            write_private(&self.pulled.join(hash(id)), lines.as_bytes())?;
        }
        Ok(())
    }

    fn read(&self, id: &str) -> io::Result<Option<BTreeSet<String>>> {
        match fs::read_to_string(self.pulled.join(hash(id))) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            text => Ok(Some(text?.lines().map(str::to_owned).collect())),
        }
    }
}

impl Pull<'_> {
    /// The runtime has refused the pull, or its image has a record.
    pub(super) fn finish(self) {
        let mut pulls = self.access.pulls.lock();
        let count = pulls.entry(self.name.to_owned()).or_insert(1);
        *count -= 1;
        if *count == 0 {
            pulls.remove(self.name);
            // A note that stays only costs a further pull.
            let _ = fs::remove_file(self.access.pulling.join(hash(self.name)));
        }
    }
}

fn fingerprint(auth: &AuthConfig) -> String {
    let parts = [
        &auth.username,
        &auth.password,
        &auth.auth,
        &auth.identity_token,
        &auth.registry_token,
    ];
    hash(&parts.map(|it| hash(it)).concat())
}

fn hash(text: &str) -> String {
    format!("{:x}", Sha256::digest(text))
}
