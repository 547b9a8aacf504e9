//! Sparse files in tar archives: the archive holds only the data, and a sparse map gives the offsets.
//!
//! There are four encodings: the old GNU format (map in the header and in blocks after it), PAX 0.0 and 0.1 (map in the
//! PAX records), and PAX 1.0 (map before the data, as decimal lines).

use std::io::{self, Read};

use super::tar::{decimal, invalid, natural};

/// The maximum number of data extents of a file.
const MAX_EXTENTS: usize = 1 << 16;

/// The layout of a sparse file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Map {
    /// The size of the file with its holes.
    pub(crate) size: u64,
    /// The offsets and lengths of the data extents, in ascending order.
    pub(crate) extents: Vec<(u64, u64)>,
}

impl Map {
    fn push(&mut self, offset: u64, length: u64) -> io::Result<()> {
        let from = self.extents.last().map_or(0, |(at, length)| at + length);
        let to = offset.checked_add(length);
        if offset < from || to.is_none_or(|to| to > self.size) || self.extents.len() == MAX_EXTENTS
        {
            return Err(invalid("invalid sparse file map"));
        }
        self.extents.push((offset, length));
        Ok(())
    }
}

/// Parses the old GNU format in the header; `more` reads the extension blocks.
pub(super) fn old(
    header: &[u8; 512],
    mut more: impl FnMut() -> io::Result<[u8; 512]>,
) -> io::Result<Map> {
    let mut map = Map {
        size: natural(&header[483..495])?,
        extents: Vec::new(),
    };
    let mut take = |extents: &[u8]| {
        for piece in extents.chunks_exact(24) {
            if piece[0] == 0 {
                break;
            }
            map.push(natural(&piece[..12])?, natural(&piece[12..])?)?;
        }
        io::Result::Ok(())
    };
    take(&header[386..482])?;
    let mut is_extended = header[482] != 0;
    while is_extended {
        let block = more()?;
        take(&block[..504])?;
        is_extended = block[504] != 0;
    }
    Ok(map)
}

/// The `GNU.sparse.*` pax records.
#[derive(Default)]
pub(super) struct Records {
    /// The real name; the entry's own is a placeholder.
    pub(super) name: Option<Vec<u8>>,
    size: Option<u64>,
    /// Alternating offsets and lengths.
    numbers: Vec<u64>,
    in_data: bool,
}

impl Records {
    /// Stores a record if it describes a sparse file.
    pub(super) fn take(&mut self, key: &[u8], value: Vec<u8>) -> io::Result<()> {
        match key {
            b"GNU.sparse.name" => self.name = Some(value),
            b"GNU.sparse.size" | b"GNU.sparse.realsize" => self.size = Some(decimal(&value)?),
            b"GNU.sparse.offset" | b"GNU.sparse.numbytes" => self.numbers.push(decimal(&value)?),
            b"GNU.sparse.map" => {
                for number in value.split(|byte| *byte == b',') {
                    self.numbers.push(decimal(number)?);
                }
            }
            b"GNU.sparse.major" => self.in_data = value == b"1",
            _ => {}
        }
        Ok(())
    }

    /// The map, if there is one; `data` is where the entry's data starts.
    pub(super) fn map(mut self, data: &mut impl Read) -> io::Result<Option<Map>> {
        let Some(size) = self.size else {
            return Ok(None);
        };
        if self.in_data {
            self.numbers = numbers(data)?;
        }
        let mut map = Map {
            size,
            extents: Vec::new(),
        };
        for piece in self.numbers.chunks(2) {
            let [offset, length] = piece else {
                return Err(invalid("invalid sparse file map"));
            };
            map.push(*offset, *length)?;
        }
        Ok(Some(map))
    }
}

/// A line with the number of extents, then two lines for each; padded to whole blocks.
fn numbers(data: &mut impl Read) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    let mut expected = None;
    let mut line = Vec::new();
    let mut block = [0; 512];
    loop {
        data.read_exact(&mut block)?;
        for byte in block {
            if byte != b'\n' {
                line.push(byte);
                if line.len() > 20 {
                    return Err(invalid("invalid sparse file map"));
                }
                continue;
            }
            let number = decimal(&line)?;
            line.clear();
            match expected {
                None if number > MAX_EXTENTS as u64 => {
                    return Err(invalid("sparse file map has too many entries"));
                }
                None => expected = Some(2 * number as usize),
                Some(_) => numbers.push(number),
            }
            if expected == Some(numbers.len()) {
                return Ok(numbers);
            }
        }
    }
}
