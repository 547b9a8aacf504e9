//! Reads values that are not yet in a checkpoint back from the WAL.

use std::io;

use bytes::Bytes;

use crate::mvcc::{LogRef, ValueCursor, ValueSource};
use crate::wal::{Cursor, Position, Reader};

impl ValueSource for Reader {
    fn cursor(&self) -> Box<dyn ValueCursor> {
        Box::new(Self::cursor(self))
    }
}

impl ValueCursor for Cursor {
    fn read(&mut self, place: LogRef) -> io::Result<Bytes> {
        Self::read(self, position(place)).map_err(io::Error::other)
    }

    fn read_ready(&mut self, place: LogRef, last: LogRef) -> io::Result<Option<Bytes>> {
        Self::read_ready(self, position(place), position(last)).map_err(io::Error::other)
    }
}

fn position(place: LogRef) -> Position {
    Position {
        segment: place.segment,
        offset: place.offset,
        len: place.len,
    }
}
