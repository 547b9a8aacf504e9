//! Turns the output of a [`super::Writer`] into a stream.
//!
//! The writer skips the file's *head*, the pages that name the root, and returns to it last. A first run with the same
//! layout yields the head, so that a second one can send it before everything else.

use std::io::{self, ErrorKind, Seek, SeekFrom, Write};

/// Passes on what follows the head, and keeps the head.
pub(crate) struct Sequential<W> {
    body: W,
    head: Vec<u8>,
    is_in_head: bool,
    body_bytes: u64,
}

impl<W: Write> Sequential<W> {
    pub(crate) fn new(body: W) -> Self {
        Self {
            body,
            head: Vec::new(),
            is_in_head: true,
            body_bytes: 0,
        }
    }

    pub(crate) fn head(&self) -> &[u8] {
        &self.head
    }

    /// The bytes of head and body.
    pub(crate) fn written(&self) -> u64 {
        self.head.len() as u64 + self.body_bytes
    }
}

impl<W: Write> Write for Sequential<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.is_in_head {
            return self.head.write(bytes);
        }
        let written = self.body.write(bytes)?;
        self.body_bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.body.flush()
    }
}

impl<W> Seek for Sequential<W> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let SeekFrom::Start(offset) = to else {
            return Err(ErrorKind::Unsupported.into());
        };
        self.is_in_head = offset == 0;
        Ok(offset)
    }
}
