//! Tar headers and gzip for the layer and snapshot targets. Unlike a tar library, this writes invalid fields too.

use std::io::Write as _;
use std::ops::Range;

use flate2::Crc;

pub(crate) const BLOCK: usize = 512;

/// The header of a regular file, without its checksum.
pub(crate) fn header(name: &[u8], size: usize) -> [u8; BLOCK] {
    let mut header = [0; BLOCK];
    set_field(&mut header, 0..100, name);
    set_field(&mut header, 100..108, b"755");
    set_field(&mut header, 124..136, format!("{size:o}").as_bytes());
    set_field(&mut header, 257..265, b"ustar\x0000");
    header
}

/// Replaces a field with as much of a value as fits.
pub(crate) fn set_field(header: &mut [u8; BLOCK], range: Range<usize>, value: &[u8]) {
    let mut field = &mut header[range];
    field.fill(0);
    let _ = field.write(value);
}

pub(crate) fn set_checksum(header: &mut [u8; BLOCK]) {
    header[148..156].fill(b' ');
    let sum: u32 = header.iter().copied().map(u32::from).sum();
    set_field(header, 148..156, format!("{sum:o}").as_bytes());
}

/// Fills the last block with zeros.
pub(crate) fn pad(archive: &mut Vec<u8>) {
    archive.resize(archive.len().next_multiple_of(BLOCK), 0);
}

/// A gzip file of stored blocks. Setting up a compressor would take longer than parsing the input.
pub(crate) fn gzip(plain: &[u8]) -> Vec<u8> {
    let mut crc = Crc::new();
    crc.update(plain);
    let (header, last_block) = (
        [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff],
        [1, 0, 0, 0xff, 0xff],
    );
    let (sum, size) = (crc.sum().to_le_bytes(), crc.amount().to_le_bytes());
    [&header[..], &stored_blocks(plain), &last_block, &sum, &size].concat()
}

/// Uncompressed deflate blocks, none of which is the last.
pub(crate) fn stored_blocks(plain: &[u8]) -> Vec<u8> {
    let block = |chunk: &[u8]| {
        let length = u16::try_from(chunk.len()).expect("a chunk fits a block");
        [
            &[0][..],
            &length.to_le_bytes(),
            &(!length).to_le_bytes(),
            chunk,
        ]
        .concat()
    };
    plain
        .chunks(u16::MAX.into())
        .map(block)
        .collect::<Vec<_>>()
        .concat()
}
