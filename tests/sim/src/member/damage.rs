//! A disk that damages stored data, and the scrub that finds it, as `store::member::scrub` does.

use std::path::PathBuf;
use std::sync::Arc;

use store::backend::{Backend as _, Blob};
use store::disk::{Disk as _, SECTOR};
use store::mvcc::Revision;
use store::wal::{self, Wal};

use super::{Failure, Member, Running};
use crate::environment::Environment;

/// What a running member knows about its damage.
#[derive(Default)]
pub(super) struct Damage {
    /// Its checkpoint could not be loaded, so its state is an empty stand-in.
    pub(super) lacks_state: bool,
    /// The scrub has found a bad chunk.
    pub(super) has_bad_chunk: bool,
}

impl Running {
    pub(super) fn is_halted(&self) -> bool {
        self.damage.lacks_state || self.machine.halted().is_some()
    }

    pub(super) fn needs_repair(&self) -> bool {
        self.is_halted() || self.damage.has_bad_chunk
    }

    /// Whether any damage is left, found or not.
    pub(crate) fn is_damaged(&self) -> bool {
        let store = &self.state.read().store;
        let first = store.chunk_after(Revision::default());
        let mut chunks = std::iter::successors(first, |chunk| store.chunk_after(chunk.last()));
        self.is_halted() || chunks.any(|chunk| chunk.verify().is_err())
    }
}

impl Member {
    /// Flips a bit in the checkpoint, tears a write, or loses one. Does nothing on a sound disk.
    pub(crate) fn damage_checkpoint(&mut self, env: &mut Environment) {
        let Some(backend) = self
            .backends
            .first()
            .map(|it| it.backend.clone())
            .filter(|_| self.has_rotting_disk)
        else {
            return;
        };
        let family = if self.random.chance(600) {
            Blob::Headers
        } else {
            Blob::Values
        };
        let stored = |slot| Some((slot, backend.get_blob(family, slot).ok()??));
        let blobs: Vec<_> = (0..backend.slots_end(family)).filter_map(stored).collect();
        let Some((slot, blob)) = self.random.pick(&blobs) else {
            return;
        };
        let mut bytes = blob.to_vec();
        let at = self.random.below(bytes.len() as u64) as usize;
        match self.random.below(3) {
            0 => bytes[at] ^= 1 << self.random.below(8),
            1 => bytes[at..].fill(0),
            // The slot still has what it held before: nothing, or an older chunk.
            _ => {
                bytes = blobs
                    .iter()
                    .find(|(other, _)| other < slot)
                    .map_or_else(Vec::new, |(_, blob)| blob.to_vec())
            }
        }
        env.trace(|| format!("{:x} has damaged {family:?} in slot {slot}", self.id));
        let written = backend
            .put_blob(family, *slot, bytes.into())
            .and_then(|()| backend.flush());
        written.expect("no fault of the backend outlasts a crash");
    }

    /// Verifies the checkpoint. A damaged leader hands over to any other voter.
    pub(super) fn scrub(&mut self, env: &mut Environment) {
        let Some(running) = self.running.as_mut().filter(|_| self.has_rotting_disk) else {
            return;
        };
        running.damage.has_bad_chunk = running.is_damaged();
        let voters = running.state.read().conf.voters.clone();
        if running.damage.has_bad_chunk
            && running.standing.is_leader
            && let Some(to) = self.random.pick(&voters)
        {
            self.transfer(*to, env);
        }
    }

    /// Checks on a copy of the disk that the member would not start with this entry of its WAL flipped or lost.
    pub(super) fn check_damaged_wal(
        &mut self,
        entries: &[(wal::Entry, wal::Position)],
        options: wal::Options,
    ) -> Result<(), Failure> {
        let Some((_, position)) = self.random.pick(entries) else {
            return Ok(());
        };
        let dir = PathBuf::from(format!("/{:x}/wal", self.id));
        let path = dir.join(format!("{:016x}.wal", position.segment));
        let disk = self.disk.fork();
        // The loss of the last frame cannot be told from a torn write (docs/adr/0002).
        let has_later_frame = entries
            .iter()
            .any(|(_, other)| other.segment > position.segment);
        let sector = position.offset / SECTOR as u64 * SECTOR as u64;
        let damaged = if has_later_frame && position.len > 0 {
            disk.open(&path)
                .and_then(|file| file.write_at(&[0; SECTOR], sector))
        } else {
            disk.corrupt(&path, position.offset, |byte| *byte ^= 1)
        };
        match Wal::open(Arc::new(disk), &dir, options) {
            Ok(_) if damaged.is_ok() => Err(Failure::Broken(format!(
                "it starts with damage at {position:?}"
            ))),
            _ => Ok(()),
        }
    }
}
