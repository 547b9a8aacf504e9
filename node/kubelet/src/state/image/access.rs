//! Which pods may use an image that is on the node. One that was pulled with a pull secret is only for pods that have the
//! same credentials; any other pod has to pull it itself, which shows that the registry lets it. Source of the rules:
//! Kubernetes' KEP-2535, with its default policy: an image without a record, such as an imported one, is for all.
//!
//! ```text
//! <root>/image-access/pulled/<hash of an image's ID>    hashes of the credentials that have pulled it, or `*`
//! <root>/image-access/pulling/<hash of an image's name> that name, while a pull with a secret is in progress
//! ```
//!
//! If the disk is full, records are kept in memory, and written by the next [`Access::prune`].

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use osutil::fs::{create_private_dir, write_private};
use parking_lot::Mutex;
use proto::cri::AuthConfig;
use sha2::{Digest as _, Sha256};

/// In a record: the image was pulled without a pull secret.
const EVERYONE: &str = "*";
/// After this time, the runtime has completed an interrupted pull or never will.
const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3600);

type Record = BTreeSet<String>;

/// The records of a node.
#[derive(Debug)]
pub(super) struct Access {
    pulled: PathBuf,
    pulling: PathBuf,
    /// Its lock also serializes changes to the files.
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The pulls in progress, by image name.
    pulls: HashMap<String, Pulls>,
    /// The names of interrupted pulls whose intents could not be written.
    unwritten_intents: BTreeSet<String>,
    /// The records that could not be written, by image ID.
    unsaved: HashMap<String, Record>,
    generation: Generation,
}

#[derive(Debug, Default)]
struct Pulls {
    count: usize,
    /// Whether one was interrupted, so that the intent must outlast the others.
    is_intent_kept: bool,
}

/// Changes whenever a pull begins, is granted or ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Generation(u64);

/// A pull with a pull secret. Without [`Pull::finish`] its intent stays, since the runtime may still complete it.
pub(super) struct Pull<'a> {
    access: &'a Access,
    name: &'a str,
    is_finished: bool,
    /// Why the intent is only in memory.
    pub(super) intent_error: Option<io::Error>,
}

impl Access {
    pub(super) fn new(root_dir: &Path) -> Self {
        let directory = root_dir.join("image-access");
        Self {
            pulled: directory.join("pulled"),
            pulling: directory.join("pulling"),
            state: Mutex::default(),
        }
    }

    /// Whether a pod with these credentials may use the image `id`; `None` if there is no record of it.
    pub(super) fn allows(&self, id: &str, credentials: &[AuthConfig]) -> io::Result<Option<bool>> {
        let mut held = credentials.iter().map(fingerprint);
        let record = self.read(&self.state.lock(), id)?;
        Ok(record.map(|it| it.contains(EVERYONE) || held.any(|hash| it.contains(&hash))))
    }

    /// The names of the images whose pulls with a secret are in progress, or were interrupted.
    pub(super) fn unfinished(&self) -> io::Result<Vec<String>> {
        let state = self.state.lock();
        let intents = files(&self.pulling)?.into_iter().map(fs::read_to_string);
        let mut names = intents.collect::<io::Result<BTreeSet<String>>>()?;
        names.extend(state.pulls.keys().chain(&state.unwritten_intents).cloned());
        Ok(Vec::from_iter(names))
    }

    /// Writes a pull intent before the pull starts, so that its image is never mistaken for one without a record.
    pub(super) fn begin<'a>(&'a self, name: &'a str) -> Pull<'a> {
        let mut state = self.state.lock();
        state.generation.0 += 1;
        let intent = self.pulling.join(hash(name));
        let pulls = state.pulls.entry(name.to_owned()).or_insert_with(|| Pulls {
            count: 0,
            is_intent_kept: intent.exists(),
        });
        pulls.count += 1;
        let written = write(&self.pulling, name, name);
        Pull {
            access: self,
            name,
            is_finished: false,
            intent_error: written.err().filter(|_| !intent.exists()),
        }
    }

    /// Records that the image `id` was pulled with these credentials, or without a pull secret.
    ///
    /// # Errors
    ///
    /// If after a restart the image would wrongly be for all pods. Failing to extend a record only costs a further pull.
    pub(super) fn grant(&self, id: &str, credentials: Option<&AuthConfig>) -> io::Result<()> {
        let mut state = self.state.lock();
        state.generation.0 += 1;
        let record = self.read(&state, id)?;
        // Most nodes have no private image, and then need no record.
        let has_private_images = record.is_some() || self.pulled.exists() || self.pulling.exists();
        if credentials.is_none() && !has_private_images {
            return Ok(());
        }
        let mut record = record.unwrap_or_default();
        let is_new = record.insert(credentials.map_or(EVERYONE.to_owned(), fingerprint));
        if !is_new && !state.unsaved.contains_key(id) {
            return Ok(());
        }
        let Err(error) = self.save(id, &record) else {
            state.unsaved.remove(id);
            return Ok(());
        };
        let is_safe = record.contains(EVERYONE) || self.pulled.join(hash(id)).exists();
        state.unsaved.insert(id.to_owned(), record);
        if is_safe { Ok(()) } else { Err(error) }
    }

    /// Must be read before listing the runtime's images for [`Access::prune`].
    pub(super) fn generation(&self) -> Generation {
        self.state.lock().generation
    }

    /// The names in the intents that no pull can still need.
    pub(super) fn abandoned(&self) -> io::Result<Vec<String>> {
        let _state = self.state.lock();
        let mut names = Vec::new();
        for intent in files(&self.pulling)? {
            let age = fs::metadata(&intent)?.modified()?.elapsed();
            if age.is_ok_and(|age| age > ABANDONED_AFTER) {
                names.push(fs::read_to_string(intent)?);
            }
        }
        Ok(names)
    }

    /// Removes the records of all images but `present`, and the `abandoned` intents, each of which comes with the ID of the
    /// image that has its name. Does nothing if a pull has overlapped the time since `seen`: the lists may lack its image.
    pub(super) fn prune(
        &self,
        seen: Generation,
        present: &[String],
        abandoned: &[(String, Option<String>)],
    ) -> io::Result<()> {
        let mut state = self.state.lock();
        if state.generation != seen || !state.pulls.is_empty() {
            return Ok(());
        }
        let path = |id: &String| self.pulled.join(hash(id));
        let needed: HashSet<PathBuf> = present.iter().map(path).collect();
        for record in files(&self.pulled)? {
            if !needed.contains(&record) {
                fs::remove_file(record)?;
            }
        }
        state.unsaved.retain(|id, _| present.contains(id));
        for (id, record) in &state.unsaved {
            self.save(id, record)?;
        }
        state.unsaved.clear();
        for name in &state.unwritten_intents {
            write(&self.pulling, name, name)?;
        }
        state.unwritten_intents.clear();
        for (name, id) in abandoned {
            if let Some(id) = id.as_ref().filter(|id| !path(id).exists()) {
                self.save(id, &Record::new())?;
            }
            fs::remove_file(self.pulling.join(hash(name)))?;
        }
        Ok(())
    }

    fn read(&self, state: &State, id: &str) -> io::Result<Option<Record>> {
        if let Some(record) = state.unsaved.get(id) {
            return Ok(Some(record.clone()));
        }
        match fs::read_to_string(self.pulled.join(hash(id))) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            text => Ok(Some(text?.lines().map(str::to_owned).collect())),
        }
    }

    fn save(&self, id: &str, record: &Record) -> io::Result<()> {
        let lines = Vec::from_iter(record.iter().map(String::as_str));
        write(&self.pulled, id, &lines.join("\n"))
    }
}

impl Pull<'_> {
    /// The runtime has refused the pull, or its image has a record.
    pub(super) fn finish(mut self) {
        self.is_finished = true;
    }
}

impl Drop for Pull<'_> {
    fn drop(&mut self) {
        let mut state = self.access.state.lock();
        state.generation.0 += 1;
        if !self.is_finished && self.intent_error.is_some() {
            state.unwritten_intents.insert(self.name.to_owned());
        }
        let Some(pulls) = state.pulls.get_mut(self.name) else {
            return;
        };
        pulls.count -= 1;
        pulls.is_intent_kept |= !self.is_finished;
        if pulls.count > 0 {
            return;
        }
        if !pulls.is_intent_kept {
            // An intent that stays only costs a further pull.
            let _ = fs::remove_file(self.access.pulling.join(hash(self.name)));
        }
        state.pulls.remove(self.name);
    }
}

fn write(directory: &Path, key: &str, text: &str) -> io::Result<()> {
    create_private_dir(directory)?;
    write_private(&directory.join(hash(key)), text.as_bytes())
}

/// The files of a directory, without the temporary ones of failed writes.
fn files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.path())),
    };
    let mut paths = entries.collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_none());
    Ok(paths)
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
