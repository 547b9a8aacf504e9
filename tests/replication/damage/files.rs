//! Damages a member's files as failing disks do.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use rand::Rng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

const PAGE: usize = 4096;
const SECTOR: usize = 512;
/// The tests write less than this to any file. The rest of a WAL segment is blank.
const READ_BYTES_MAX: u64 = 8 << 20;

/// The pages of a directory's files that are not blank, by their offset.
pub(super) struct Files(BTreeMap<PathBuf, BTreeMap<u64, Vec<u8>>>);

#[derive(Clone, Copy, Debug)]
enum Kind {
    BitFlip,
    /// The end of a page is blank.
    TornWrite,
    /// A page has its earlier content.
    LostWrite,
    Truncation,
    Removal,
}

impl Files {
    pub(super) fn read(dir: &Path) -> Self {
        let mut files = BTreeMap::new();
        // A running member removes files meanwhile.
        for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() {
                files.append(&mut Self::read(&path).0);
            } else if let Ok(file) = File::open(&path) {
                let mut bytes = Vec::new();
                file.take(READ_BYTES_MAX).read_to_end(&mut bytes).unwrap();
                let pages = (0..).step_by(PAGE).zip(bytes.chunks(PAGE));
                let used = pages.filter(|(_, page)| **page != [0; PAGE][..page.len()]);
                files.insert(path, used.map(|(at, page)| (at, page.to_vec())).collect());
            }
        }
        files.retain(|_, pages| !pages.is_empty());
        Self(files)
    }

    /// Damages one file at random, and says how.
    pub(super) fn damage(&self, earlier: &Self, random: &mut StdRng) -> String {
        let files: Vec<_> = self.0.iter().collect();
        let (path, pages) = *files
            .choose_weighted(random, |(_, pages)| pages.len().min(4))
            .unwrap();
        let (&offset, page) = pages
            .iter()
            .nth(random.random_range(0..pages.len()))
            .unwrap();
        let within = random.random_range(0..page.len());
        let kinds = [
            (Kind::BitFlip, 4),
            (Kind::TornWrite, 2),
            (Kind::LostWrite, 2),
            (Kind::Truncation, 1),
            (Kind::Removal, 1),
        ];
        let (kind, _) = kinds
            .choose_weighted(random, |(_, weight)| *weight)
            .unwrap();
        let file = File::options().write(true).open(path).unwrap();
        let write = |bytes: &[u8], within: usize| file.write_all_at(bytes, offset + within as u64);
        let blank = vec![0; page.len()];
        let done = match kind {
            Kind::BitFlip => write(&[page[within] ^ (1 << random.random_range(0..8))], within),
            Kind::TornWrite => write(&blank[within / SECTOR * SECTOR..], within / SECTOR * SECTOR),
            Kind::LostWrite => {
                let before = earlier.0.get(path).and_then(|pages| pages.get(&offset));
                write(before.filter(|before| *before != page).unwrap_or(&blank), 0)
            }
            Kind::Truncation => file.set_len(offset + within as u64),
            Kind::Removal => fs::remove_file(path),
        };
        done.and_then(|()| file.sync_data()).unwrap();
        format!("{kind:?} at {offset}+{within} of {}", path.display())
    }

    /// Flips a bit wherever the start of `value` is in a file whose name has this ending. Returns whether it was there.
    pub(super) fn flip(&self, ending: &str, value: &[u8]) -> bool {
        let mut is_flipped = false;
        for (path, pages) in self
            .0
            .iter()
            .filter(|(path, _)| path.to_str().unwrap().ends_with(ending))
        {
            let file = File::options().write(true).open(path).unwrap();
            for (offset, page) in pages {
                // The border of a page or sector cuts at most one of the two.
                let is_part = |bytes: &[u8]| bytes == &value[..8] || bytes == &value[8..16];
                if let Some(at) = page.windows(8).position(is_part) {
                    file.write_all_at(&[page[at] ^ 1], offset + at as u64)
                        .unwrap();
                    is_flipped = true;
                }
            }
            file.sync_data().unwrap();
        }
        is_flipped
    }
}
