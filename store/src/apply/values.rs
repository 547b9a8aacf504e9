//! Reads values that are not yet in a checkpoint back from the WAL.

use std::io;
use std::sync::Arc;

use bytes::Bytes;

use crate::mvcc::{LogRef, ValueCursor, ValueSource};
use crate::wal::{Cursor, Position, Reader};

impl ValueSource for Reader {
    fn cursor(&self) -> Box<dyn ValueCursor> {
        Box::new(Self::cursor(self))
    }

    fn pinned(&self) -> Option<Arc<dyn ValueSource>> {
        Some(Arc::new(Self::pinned(self)))
    }
}

impl ValueCursor for Cursor {
    fn read(&mut self, location: LogRef) -> io::Result<Bytes> {
        Self::read(self, position(location)).map_err(io::Error::other)
    }

    fn read_ready(&mut self, location: LogRef, last: LogRef) -> io::Result<Option<Bytes>> {
        Self::read_ready(self, position(location), position(last)).map_err(io::Error::other)
    }
}

fn position(location: LogRef) -> Position {
    Position {
        segment: location.segment,
        offset: location.offset,
        len: location.len,
    }
}
