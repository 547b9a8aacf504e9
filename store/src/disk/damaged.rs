//! Reads what is left of damaged files, and corrects single flipped bits.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use super::SECTOR;

/// The reflected polynomials of CRC-32 and CRC-32C.
pub(crate) const CRC32: u32 = 0xEDB8_8320;
pub(crate) const CRC32C: u32 = 0x82F6_3B78;
/// Stands for the bytes of an unreadable sector. Zeros would look like space that was never written.
const UNREADABLE: u8 = 0xFF;

/// A file that is only read. A missing one is empty.
pub(crate) struct DamagedFile {
    file: Option<File>,
    pub(crate) size: u64,
}

impl DamagedFile {
    /// Fails if the file exists but cannot be opened: missing rights are no loss of data.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        match File::open(path) {
            Ok(file) => Ok(Self {
                size: file.metadata()?.len(),
                file: Some(file),
            }),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self {
                file: None,
                size: 0,
            }),
            Err(error) => Err(error),
        }
    }

    /// The bytes of `range` that are within the file.
    pub(crate) fn read(&self, range: Range<u64>) -> Vec<u8> {
        let mut bytes = vec![0; range.end.min(self.size).saturating_sub(range.start) as usize];
        if let Some(file) = &self.file
            && file.read_exact_at(&mut bytes, range.start).is_err()
        {
            for (sector, offset) in bytes.chunks_mut(SECTOR).zip(range.step_by(SECTOR)) {
                if file.read_exact_at(sector, offset).is_err() {
                    sector.fill(UNREADABLE);
                }
            }
        }
        bytes
    }

    pub(crate) fn read_all(&self) -> Vec<u8> {
        self.read(0..self.size)
    }
}

/// Corrects `data` if one flipped bit, in it or in its CRC, explains the `difference` between the stored and the
/// computed CRC. Other damage passes for such a bit with a chance of one in 2^29 / length.
pub(crate) fn correct_bit(data: &mut [u8], polynomial: u32, difference: u32) -> bool {
    if difference.is_power_of_two() {
        return true;
    }
    // A CRC is linear, so a bit's effect on it depends only on the bit's distance from the end.
    let mut effect = polynomial;
    for bit in (0..data.len() * 8).rev() {
        if effect == difference {
            data[bit / 8] ^= 1 << (bit % 8);
            return true;
        }
        effect = (effect >> 1) ^ ((effect & 1) * polynomial);
    }
    false
}
