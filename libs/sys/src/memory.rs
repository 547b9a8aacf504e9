//! Releases the pages of the executable that only the start of a server has used (docs/adr/0025).

#![expect(unsafe_code, reason = "madvise and userfaultfd have no safe wrappers")]

mod single_pages;

use std::ffi::c_void;
use std::ops::Range;
use std::{fs, io, ptr};

use rustix::mm::{Advice, madvise};

/// How much the kernel maps around a page fault in a file. Smaller folios need not be split.
const FAULT_AROUND: usize = 64 << 10;

/// Unmaps the code and constants of this executable. They stay in the page cache, where the kernel can reclaim them,
/// and those that are used again are mapped again.
///
/// # Errors
///
/// If `/proc` is not mounted, or the memory is locked.
pub fn release_executable() -> io::Result<()> {
    let own = release_executable as *const () as usize;
    for range in clean_mappings(&fs::read_to_string("/proc/self/smaps")?, own) {
        // An older kernel or a container's seccomp filter refuses this, which only costs memory.
        let _ = single_pages::map_singly(&range);
        // A fault maps a whole folio, of up to 2 MiB. Advice on a part of one splits it.
        for address in range.clone().step_by(FAULT_AROUND) {
            let page = ptr::without_provenance_mut::<c_void>(address);
            // SAFETY: this advice changes no contents. Kernels before 5.4 reject it, and have no large folios.
            let _ = unsafe { madvise(page, 1, Advice::LinuxCold) };
        }
        let start = ptr::without_provenance_mut::<c_void>(range.start);
        // SAFETY: the executable is never unmapped, and this mapping is read-only and has no private copies of pages.
        // So each page is read back from the file with the same contents.
        unsafe { madvise(start, range.len(), Advice::LinuxDontNeed) }?;
    }
    Ok(())
}

struct Mapping<'a> {
    range: Range<usize>,
    /// The device and the inode.
    file: (&'a str, &'a str),
    is_writable: bool,
}

impl<'a> Mapping<'a> {
    /// Parses the first line of an entry in `smaps`.
    fn parse(line: &'a str) -> Option<Self> {
        let mut words = line.split_ascii_whitespace();
        let (start, end) = words.next()?.split_once('-')?;
        let address = |text| usize::from_str_radix(text, 16).ok();
        Some(Self {
            range: address(start)?..address(end)?,
            is_writable: words.next()?.contains('w'),
            file: (words.nth(1)?, words.next()?),
        })
    }
}

/// The read-only mappings of the file that contains `address`, except those with private pages, such as relocated
/// constants.
fn clean_mappings(smaps: &str, address: usize) -> Vec<Range<usize>> {
    let mut mappings = smaps.lines().filter_map(Mapping::parse);
    let own = mappings.find(|it| it.range.contains(&address));
    let Some(file) = own.map(|it| it.file).filter(|(_, inode)| *inode != "0") else {
        return Vec::new();
    };
    let (mut clean, mut is_clean) = (Vec::new(), false);
    for line in smaps.lines() {
        if let Some(mapping) = Mapping::parse(line) {
            is_clean = mapping.file == file && !mapping.is_writable;
            clean.extend(is_clean.then_some(mapping.range));
        } else if let Some(("Anonymous" | "Swap", size)) = line.split_once(':')
            && size.trim() != "0 kB"
            && std::mem::take(&mut is_clean)
        {
            clean.pop();
        }
    }
    clean
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;
    use std::os::unix::fs::FileExt as _;

    use super::*;

    #[test]
    fn only_unmodified_read_only_mappings_of_the_executable_are_chosen() {
        let smaps = "\
            1000-2000 r--p 00000000 fe:00 7 /a b\nAnonymous: 0 kB\nSwap: 0 kB\n\
            2000-3000 r-xp 00001000 fe:00 7 /a b\nAnonymous: 0 kB\nSwap: 0 kB\n\
            3000-4000 r--p 00002000 fe:00 7 /a b\nAnonymous: 4 kB\nSwap: 4 kB\n\
            4000-5000 r--p 00003000 fe:00 7 /a b\nAnonymous: 0 kB\nSwap: 4 kB\n\
            5000-6000 rw-p 00004000 fe:00 7 /a b\nAnonymous: 0 kB\nSwap: 0 kB\n\
            6000-7000 r-xp 00000000 fe:00 8 /libc\nAnonymous: 4 kB\nSwap: 0 kB\n\
            7000-8000 r-xp 00000000 00:00 0\nAnonymous: 0 kB\nSwap: 0 kB\n";
        assert_eq!(
            clean_mappings(smaps, 0x2800),
            [0x1000..0x2000, 0x2000..0x3000]
        );
        assert!(clean_mappings(smaps, 0x7800).is_empty());
    }

    #[test]
    fn a_released_constant_is_unmapped_and_keeps_its_value() {
        // Its middle shares no folio with anything that other tests use.
        static LARGE: [u8; 4 << 20] = [7; 4 << 20];
        let byte = black_box(&LARGE[LARGE.len() / 2]);
        let is_mapped = |byte: &u8| {
            let page = ptr::from_ref(byte).addr() / rustix::param::page_size();
            let (pagemap, mut entry) = (fs::File::open("/proc/self/pagemap").unwrap(), [0; 8]);
            pagemap.read_exact_at(&mut entry, page as u64 * 8).unwrap();
            u64::from_ne_bytes(entry) >> 63 == 1
        };
        assert_eq!(*black_box(byte), 7);
        assert!(is_mapped(byte));
        release_executable().unwrap();
        assert!(!is_mapped(byte));
        assert_eq!(*black_box(byte), 7);

        let smaps = fs::read_to_string("/proc/self/smaps").unwrap();
        let mappings = clean_mappings(&smaps, ptr::from_ref(byte).addr());
        let neighbours = [-1, 1].map(|it| it * rustix::param::page_size().cast_signed());
        let neighbours = neighbours.map(|it| &LARGE[(LARGE.len() / 2).wrapping_add_signed(it)]);
        let is_supported = single_pages::map_singly(&mappings[0]).is_ok();
        assert_eq!(neighbours.into_iter().any(is_mapped), !is_supported);
    }
}
