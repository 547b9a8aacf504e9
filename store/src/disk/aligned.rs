//! Byte buffer aligned for direct I/O (`O_DIRECT`).

/// An alignment that every direct write accepts: the largest block size in use, and a page.
const ALIGNMENT: usize = 4096;

/// A growable buffer of bytes that starts at a multiple of 4096 in memory.
///
/// A byte buffer for direct I/O. The standard allocator does not align bytes, so the vector is over-allocated and its
/// aligned part is used, which needs no `unsafe`.
#[derive(Debug, Default)]
pub(crate) struct AlignedBuffer {
    bytes: Vec<u8>,
    start: usize,
    len: usize,
}

impl AlignedBuffer {
    /// An empty buffer.
    pub(crate) fn new() -> AlignedBuffer {
        AlignedBuffer::default()
    }

    /// Makes the buffer `len` zero bytes, dropping what it held.
    pub(crate) fn reset(&mut self, len: usize) {
        self.start = self.bytes.as_ptr().align_offset(ALIGNMENT);
        if self.bytes.len() < self.start + len {
            self.bytes = vec![0; len.next_multiple_of(ALIGNMENT) + ALIGNMENT];
            self.start = self.bytes.as_ptr().align_offset(ALIGNMENT);
        } else {
            self.bytes[self.start..self.start + len].fill(0);
        }
        self.len = len;
    }

    /// Resets the buffer without aligning it, for a read through the page cache: a sector then does not cost two zeroed
    /// pages.
    pub(crate) fn reset_anywhere(&mut self, len: usize) {
        self.bytes.clear();
        self.bytes.resize(len, 0);
        (self.start, self.len) = (0, len);
    }

    /// Releases memory if the capacity exceeds `bytes_max`.
    pub(crate) fn shrink(&mut self, bytes_max: usize) {
        if self.bytes.len() > bytes_max {
            *self = AlignedBuffer::default();
        }
    }

    /// Returns the buffer's contents.
    pub(crate) fn as_slice(&self) -> &[u8] {
        &self.bytes[self.start..self.start + self.len]
    }

    /// The bytes, to be written.
    pub(crate) fn as_mut_slice(&mut self) -> &mut [u8] {
        &mut self.bytes[self.start..self.start + self.len]
    }
}

/// Whether `data` can be written with direct I/O at `offset`.
pub(super) fn is_aligned(data: &[u8], offset: u64, sector: usize) -> bool {
    data.as_ptr().align_offset(ALIGNMENT) == 0
        && data.len().is_multiple_of(sector)
        && offset.is_multiple_of(sector as u64)
}
