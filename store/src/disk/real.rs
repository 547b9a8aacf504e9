//! [`Disk`] on the real file system, with direct I/O (`O_DIRECT`) where it is supported.
//!
//! A small frame written through the page cache costs a whole 4 KiB page, and again for each further frame in that
//! page; written directly it costs only its own sectors. Reads into aligned memory bypass the cache too: cached pages
//! of a preallocated region would be mistaken for data by [`DiskFile::next_data`]. Other reads go through the cache,
//! with explicit readahead ([`DiskFile::fetch`]) for the same reason; the kernel keeps the cache coherent with direct
//! writes.

use std::fs::{File, Metadata, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::Path;

use rustix::fs::{Advice, FallocateFlags, IFlags, SeekFrom};
use rustix::io::{Errno, ReadWriteFlags};

use super::aligned::is_aligned;
use super::{AlignedBuffer, Disk, DiskFile, SECTOR};

/// The operating system's files.
#[derive(Debug, Clone, Copy)]
pub struct Real {
    direct: bool,
}

impl Real {
    /// Uses `O_DIRECT` on file systems that support it with 512-byte sectors, and the page cache on others.
    pub fn new() -> Real {
        Real { direct: true }
    }

    /// Writes through the page cache everywhere.
    pub fn buffered() -> Real {
        Real { direct: false }
    }
}

impl Default for Real {
    fn default() -> Real {
        Real::new()
    }
}

impl Disk for Real {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        osutil::fs::create_private_dir(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(dir)? {
            // A name that is not UTF-8 is not one of ours.
            if let Ok(name) = entry?.file_name().into_string() {
                names.push(name);
            }
        }
        names.sort_unstable();
        Ok(names)
    }

    fn create(&self, path: &Path, size: u64) -> io::Result<Box<dyn DiskFile>> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(path)?;
        if let Err(error) = reserve(&file, size) {
            std::fs::remove_file(path)?;
            return Err(error);
        }
        Ok(Box::new(RealFile::new(file, path, self.direct)))
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file = OpenOptions::new().read(true).write(true).open(path)?;
        Ok(Box::new(RealFile::new(file, path, self.direct)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        // The parent of a single-component relative path is empty.
        let dir = match dir.as_os_str().is_empty() {
            true => Path::new("."),
            false => dir,
        };
        File::open(dir)?.sync_all()
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        let stat = rustix::fs::statvfs(dir)?;
        // ramfs, a tmpfs without a limit and some FUSE file systems report zeros.
        if stat.f_blocks == 0 || stat.f_frsize == 0 {
            return Ok(u64::MAX);
        }
        Ok(stat.f_bavail.saturating_mul(stat.f_frsize))
    }
}

/// How much of a file's length has disk space.
pub(crate) fn allocated_bytes(file: &Metadata) -> u64 {
    // `st_blocks` counts in these units on every file system.
    file.len().min(file.blocks().saturating_mul(512))
}

/// Makes btrfs overwrite an empty file's future blocks in place. Otherwise a second write to a block needs new space,
/// however much was reserved.
pub(crate) fn disable_copy_on_write(file: &File) {
    // Other file systems refuse the flag.
    let _ = rustix::fs::ioctl_getflags(file)
        .and_then(|flags| rustix::fs::ioctl_setflags(file, flags | IFlags::NOCOW));
}

/// Reserves `size` bytes without writing them.
fn reserve(file: &File, size: u64) -> io::Result<()> {
    if size == 0 {
        return Ok(());
    }
    disable_copy_on_write(file);
    allocate(file, 0, size)?;
    file.set_len(size)
}

fn allocate(file: &File, offset: u64, len: u64) -> io::Result<()> {
    match rustix::fs::fallocate(file, FallocateFlags::empty(), offset, len) {
        // Without fallocate, only a write detects a full disk.
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(()),
        other => other.map_err(io::Error::from),
    }
}

/// Calls `read` until `buffer` is full or the file ends.
fn fill(
    buffer: &mut [u8],
    offset: u64,
    read: impl Fn(&mut [u8], u64) -> io::Result<usize>,
) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        let (rest, at) = (&mut buffer[filled..], offset + filled as u64);
        match read(rest, at) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

struct RealFile {
    file: File,
    /// The file opened with `O_DIRECT`, if that is supported.
    direct: Option<File>,
}

impl RealFile {
    fn new(file: File, path: &Path, direct: bool) -> RealFile {
        let direct = if direct { open_direct(path) } else { None };
        // Advisory: a failure costs only speed.
        let _ = rustix::fs::fadvise(&file, 0, None, Advice::Random);
        RealFile { file, direct }
    }
}

/// Opens `path` with `O_DIRECT`, if that works for single sectors.
fn open_direct(path: &Path) -> Option<File> {
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .custom_flags(libc::O_DIRECT)
        .open(path)
        .ok()?;
    // Some file systems accept the flag and reject the access; disks with larger sectors reject
    // it at this offset. Both are found by reading one sector.
    let mut buffer = AlignedBuffer::new();
    buffer.reset(SECTOR);
    file.read_at(buffer.as_mut_slice(), SECTOR as u64).ok()?;
    Some(file)
}

impl DiskFile for RealFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        fill(buffer, offset, |rest, at| match &self.direct {
            // What is left after a short read may not be aligned any more.
            Some(direct) if is_aligned(rest, at, SECTOR) => direct.read_at(rest, at),
            _ => self.file.read_at(rest, at),
        })
    }

    fn read_cached(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        fill(buffer, offset, |rest, at| self.file.read_at(rest, at))
    }

    fn read_ready(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        fill(buffer, offset, |rest, at| {
            let rest = &mut [io::IoSliceMut::new(rest)];
            match rustix::io::preadv2(&self.file, rest, at, ReadWriteFlags::NOWAIT) {
                // Without `RWF_NOWAIT`, assume that the read would block.
                Err(Errno::OPNOTSUPP | Errno::NOSYS) => Err(io::ErrorKind::WouldBlock.into()),
                read => Ok(read?),
            }
        })
    }

    fn fetch(&self, offset: u64, len: u64) {
        let len = std::num::NonZeroU64::new(len);
        // Advisory, as above.
        let _ = rustix::fs::fadvise(&self.file, offset, len, Advice::WillNeed);
    }

    fn discard(&self, offset: u64, len: u64) {
        let hole = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        // Advisory, as above.
        let _ = rustix::fs::fallocate(&self.file, hole, offset, len);
    }

    fn unallocated_bytes(&self) -> io::Result<u64> {
        let metadata = self.file.metadata()?;
        Ok(metadata.len() - allocated_bytes(&metadata))
    }

    fn allocate(&self, offset: u64, len: u64) -> io::Result<()> {
        allocate(&self.file, offset, len)
    }

    fn write_at(&self, data: &[u8], offset: u64) -> io::Result<()> {
        match &self.direct {
            Some(direct) if is_aligned(data, offset, SECTOR) => direct.write_all_at(data, offset),
            _ => self.file.write_all_at(data, offset),
        }
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn truncate(&self, size: u64) -> io::Result<()> {
        self.file.set_len(size)
    }

    fn next_data(&self, offset: u64) -> io::Result<Option<u64>> {
        match rustix::fs::seek(&self.file, SeekFrom::Data(offset)) {
            Ok(found) => Ok(Some(found)),
            // Nothing but holes and reserved space up to the end.
            Err(Errno::NXIO) => Ok(None),
            // The file system lacks `SEEK_DATA`, so treat everything as data.
            Err(Errno::INVAL | Errno::OPNOTSUPP) => Ok((offset < self.size()?).then_some(offset)),
            Err(error) => Err(error.into()),
        }
    }
}
