//! WAL segment files: naming, listing, preallocation and zeroing.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::error::Error;
use super::replay::Segment;
use super::sector::{self, Sector};
use crate::disk::{AlignedBuffer, Disk, DiskFile, SECTOR};

/// Above every number a log can reach.
const NUMBER_END: u64 = 1 << 63;

/// The file of segment `number` in `dir`.
pub(crate) fn path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{number:016x}.wal"))
}

/// The numbers of the segments in `dir`, in order and without gaps. Other files are skipped.
pub(super) fn list(disk: &dyn Disk, dir: &Path) -> Result<Vec<u64>, Error> {
    let names = match disk.list(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        other => other.map_err(Error::io("list", dir))?,
    };
    let mut numbers: Vec<u64> = names.iter().filter_map(|name| parse(name)).collect();
    numbers.sort_unstable();
    for pair in numbers.windows(2) {
        if pair[1] != pair[0] + 1 {
            for &number in pair {
                check_is_segment(disk, dir, number)?;
            }
            return Err(Error::Missing {
                file: path(dir, pair[0] + 1),
            });
        }
    }
    Ok(numbers)
}

/// Fails if a file does not begin like segment `number`: then it is the cause of the gap beside it.
fn check_is_segment(disk: &dyn Disk, dir: &Path, number: u64) -> Result<(), Error> {
    let path = path(dir, number);
    let mut first = [0; SECTOR];
    let read = disk
        .open(&path)
        .and_then(|file| file.read_at(&mut first, 0));
    let len = read.map_err(Error::io("read", &path))?;
    if len < SECTOR || sector::inspect(&first, number, 0) == Sector::Damaged {
        return Err(Error::corrupt(
            &path,
            0,
            "it does not begin like a segment of this number",
        ));
    }
    Ok(())
}

/// The number of the segment that has this name.
pub(crate) fn parse(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(".wal")?;
    let is_ours = digits.len() == 16
        && digits
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let number = u64::from_str_radix(digits, 16).ok()?;
    (is_ours && number < NUMBER_END).then_some(number)
}

/// A segment that frames are written to, or may be.
#[derive(Clone)]
pub(super) struct Writable {
    pub(super) number: u64,
    pub(super) path: PathBuf,
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) size: u64,
    /// The offset of the next frame.
    pub(super) tail: u64,
}

impl From<&Segment> for Writable {
    fn from(segment: &Segment) -> Writable {
        Writable {
            number: segment.number,
            path: segment.path.clone(),
            file: segment.file.clone(),
            size: segment.size,
            tail: segment.end.tail,
        }
    }
}

/// Creates a blank segment, durably.
pub(super) fn reserve(
    disk: &dyn Disk,
    dir: &Path,
    number: u64,
    size: u64,
) -> Result<Writable, Error> {
    let path = path(dir, number);
    let size = size.next_multiple_of(SECTOR as u64);
    let file: Arc<dyn DiskFile> = disk
        .create(&path, size)
        .map_err(Error::io("create", &path))?
        .into();
    let durable = file
        .sync()
        .map_err(Error::io("sync", &path))
        .and_then(|()| disk.sync_dir(dir).map_err(Error::io("sync", dir)));
    if let Err(error) = durable {
        // A leftover file would block the next attempt.
        disk.remove(&path).map_err(Error::io("remove", &path))?;
        return Err(error);
    }
    Ok(Writable {
        number,
        path,
        file,
        size,
        tail: 0,
    })
}

/// Zeroes a torn append, and returns its size.
pub(super) fn blank_torn(segments: &[Segment]) -> Result<u64, Error> {
    let mut bytes = 0;
    for segment in segments {
        if let Some(torn) = &segment.end.torn {
            blank(&*segment.file, segment.end.tail, torn.until)
                .map_err(Error::io("write", &segment.path))?;
            segment
                .file
                .sync()
                .map_err(Error::io("sync", &segment.path))?;
            bytes += torn.until - segment.end.tail;
        }
    }
    Ok(bytes)
}

/// Overwrites a part of a segment with zeros; durable after the next sync.
pub(super) fn blank(file: &dyn DiskFile, from: u64, until: u64) -> io::Result<()> {
    let mut zeros = AlignedBuffer::new();
    zeros.reset((until - from) as usize);
    file.write_at(zeros.as_slice(), from)
}
