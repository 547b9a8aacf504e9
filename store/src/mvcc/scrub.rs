//! Verifies the checkpoint's chunks one at a time, without holding the store.

use std::sync::Arc;

use super::chunk;
use super::chunks::Chunk;
use super::error::Error;
use super::revision::Revision;
use super::state::Store;
use crate::backend::Backend;

/// A chunk to be verified.
pub struct StoredChunk {
    chunk: Chunk,
    backend: Arc<dyn Backend>,
}

impl Store {
    /// The first chunk in use that has records after `position`.
    pub fn chunk_after(&self, position: Revision) -> Option<StoredChunk> {
        let directory = &self.chunks.directory;
        let done = directory.partition_point(|chunk| chunk.last <= position);
        let chunk = directory[done..].iter().find(|chunk| !chunk.is_dead())?;
        Some(StoredChunk {
            chunk: chunk.clone(),
            backend: Arc::clone(&self.backend),
        })
    }
}

impl StoredChunk {
    /// The revision of its last record.
    pub fn last(&self) -> Revision {
        self.chunk.last
    }

    /// Reads and checks the chunk, and returns its stored size. A failure counts only if the store has been held since
    /// [`Store::chunk_after`], because checkpoints reuse slots.
    pub fn verify(&self) -> Result<usize, Error> {
        let chunk = &self.chunk;
        let headers = chunk.headers(&*self.backend)?;
        if !chunk::is_whole(&headers) || chunk::checksum(&headers) != chunk.checksum {
            return Err(chunk.damaged("headers: checksum does not match"));
        }
        let values = self.backend.values_on_disk(chunk.slot)?.unwrap_or_default();
        let verified = chunk::verify_identity(&values, chunk.first, chunk.records);
        verified.map_err(|detail| chunk.damaged_values(detail))?;
        Ok(headers.len() + values.len())
    }
}
