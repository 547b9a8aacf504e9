//! One suite over both backends.

use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use super::*;

fn pairs(backend: &dyn Backend, from: &[u8], to: &[u8]) -> Vec<(Vec<u8>, Bytes)> {
    let mut found = Vec::new();
    let mut visit = |key: &[u8], value| {
        found.push((key.to_vec(), value));
        ControlFlow::Continue(())
    };
    backend.scan(from, to, &mut visit).unwrap();
    found
}

fn blobs(backend: &dyn Backend, family: Blob) -> Vec<(u32, Bytes)> {
    (0..backend.slots_end(family))
        .filter_map(|slot| Some((slot, backend.get_blob(family, slot).unwrap()?)))
        .collect()
}

/// Exercises a backend across several reopenings.
fn suite(open: &dyn Fn() -> Box<dyn Backend>) {
    let mut rng = StdRng::seed_from_u64(9);
    let mut expected = std::collections::BTreeMap::new();
    for round in 0..4 {
        let backend = open();
        let found: Vec<_> = expected.clone().into_iter().collect();
        assert_eq!(blobs(&*backend, Blob::Values), found, "round {round}");
        for _ in 0..60 {
            let slot = rng.random_range(0..40);
            let mut data = vec![0; [0, 100, 3_000, 20_000, 80_000][rng.random_range(0..5)]];
            rng.fill(&mut data[..]);
            let data = Bytes::from(data);
            backend.put_blob(Blob::Values, slot, data.clone()).unwrap();
            let now = backend.get_blob(Blob::Values, slot).unwrap();
            assert_eq!(now.unwrap_or_default(), data);
            let range = backend
                .read_blob(Blob::Values, slot, 2_000..30_000)
                .unwrap();
            let has: Bytes = data.iter().copied().take(30_000).skip(2_000).collect();
            assert_eq!(range, (!data.is_empty()).then_some(has));
            match data.is_empty() {
                true => expected.remove(&slot),
                false => expected.insert(slot, data),
            };
        }
        assert_eq!(blobs(&*backend, Blob::Headers), []);
        let mut batch = Batch::default();
        batch.put("meta/a", format!("{round}"));
        batch.put("meta/b", "");
        batch.delete("meta/c");
        backend.write(batch).unwrap();
        backend.flush().unwrap();
        assert!(backend.bytes_on_disk() > 0);
    }
    let backend = open();
    assert_eq!(
        backend.get(b"meta/a").unwrap(),
        Some(Bytes::from_static(b"3"))
    );
    assert_eq!(backend.get(b"meta/c").unwrap(), None);
    let found = pairs(&*backend, b"meta/", b"meta/b");
    assert_eq!(found, [(b"meta/a".to_vec(), Bytes::from_static(b"3"))]);
    assert_eq!(pairs(&*backend, b"z", b"a"), []);
}

fn open_sled(path: &Path) -> Box<dyn Backend> {
    // The engine releases its lock shortly after it is dropped.
    crate::backend::await_closed(path, Duration::from_secs(30)).unwrap();
    Box::new(SledBackend::open(path).unwrap())
}

#[test]
fn sled_keeps_the_contract() {
    let dir = tempfile::tempdir().unwrap();
    suite(&|| open_sled(dir.path()));
}

#[test]
fn the_space_of_large_values_is_returned_to_the_file_system() {
    use std::os::unix::fs::MetadataExt as _;
    let dir = tempfile::tempdir().unwrap();
    let file = || std::fs::metadata(dir.path().join("extents")).unwrap();
    let large = Bytes::from(vec![7; 1 << 20]);
    let backend = open_sled(dir.path());
    let fill = |slots: Range<u32>, data: &Bytes| {
        for slot in slots {
            backend.put_blob(Blob::Values, slot, data.clone()).unwrap();
        }
        backend.flush().unwrap();
    };
    fill(0..8, &large);
    let before = backend.bytes_on_disk();
    fill(0..7, &Bytes::new());
    assert_eq!(blobs(&*backend, Blob::Values), [(7, large.clone())]);
    assert!(backend.bytes_on_disk() < before - (6 << 20));
    assert!(file().blocks() * 512 < 2 << 20);
    fill(7..8, &large);
    assert_eq!(file().len(), 1 << 20);
}

#[test]
fn memory_keeps_the_contract() {
    let backend = std::sync::Arc::new(MemoryBackend::new());
    let again = backend.clone();
    suite(&move || Box::new(Shared(again.clone())));
    backend.put_blob(Blob::Headers, 1, "lost".into()).unwrap();
    backend.crash();
    assert_eq!(backend.get_blob(Blob::Headers, 1).unwrap(), None);
}

/// A memory backend that outlives its users, as a directory would.
struct Shared(std::sync::Arc<MemoryBackend>);

impl Backend for Shared {
    fn write(&self, batch: Batch) -> Result<(), Error> {
        self.0.write(batch)
    }

    fn flush(&self) -> Result<(), Error> {
        self.0.flush()
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        self.0.get(key)
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], Bytes) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        self.0.scan(from, to, visit)
    }

    fn put_blob(&self, family: Blob, slot: u32, data: Bytes) -> Result<(), Error> {
        self.0.put_blob(family, slot, data)
    }

    fn read_blob(
        &self,
        family: Blob,
        slot: u32,
        range: Range<usize>,
    ) -> Result<Option<Bytes>, Error> {
        self.0.read_blob(family, slot, range)
    }

    fn slots_end(&self, family: Blob) -> u32 {
        self.0.slots_end(family)
    }

    fn bytes_on_disk(&self) -> u64 {
        self.0.bytes_on_disk()
    }
}

#[test]
fn the_error_names_an_unusable_directory() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("file");
    std::fs::write(&file, "not a database").unwrap();
    let error = SledBackend::open(&file).err().unwrap().to_string();
    assert!(error.contains("file"), "{error}");
}

/// A value that sled stores in a file of its own, as it does with the record of many leases.
fn large_value(round: u32) -> Bytes {
    round.to_be_bytes().repeat(50_000).into()
}

fn save_large_value(backend: &dyn Backend, round: u32) {
    let mut batch = Batch::default();
    batch.put("large", large_value(round));
    backend.write(batch).unwrap();
    backend.flush().unwrap();
}

fn blob_files(dir: &Path) -> usize {
    std::fs::read_dir(dir.join("blobs")).unwrap().count()
}

#[test]
fn restarts_leave_no_blob_files_and_lose_none() {
    let root = tempfile::tempdir().unwrap();
    let mut dir = root.path().join("first");
    let mut backend = open_sled(&dir);
    let header = large_value(u32::MAX);
    backend.put_blob(Blob::Headers, 3, header.clone()).unwrap();
    let mut round = 0;
    for run in 0..8 {
        // Each run ends at another point between two rewrites of the page.
        for _ in 0..7 + run {
            round += 1;
            save_large_value(&*backend, round);
        }
        if run % 2 == 1 {
            // The files of an open engine are what a killed process leaves.
            let image = root.path().join(run.to_string());
            std::fs::create_dir_all(image.join("blobs")).unwrap();
            for file in files::inventory(&dir).files {
                // sled may be deleting it.
                let _ = std::fs::copy(&file, image.join(file.strip_prefix(&dir).unwrap()));
            }
            dir = image;
        }
        // The second opening has only the files that the first has left.
        for _ in 0..2 {
            drop(backend);
            backend = open_sled(&dir);
            assert!(backend.get(b"large").unwrap() == Some(large_value(round)));
            assert!(backend.get_blob(Blob::Headers, 3).unwrap() == Some(header.clone()));
            // A page has at most ten fragments.
            assert!(blob_files(&dir) <= 12, "run {run}: {}", blob_files(&dir));
        }
    }
}

#[test]
fn replaced_blob_files_do_not_pile_up_in_a_long_run() {
    let dir = tempfile::tempdir().unwrap();
    let backend = open_sled(dir.path());
    for round in 0..120 {
        save_large_value(&*backend, round);
    }
    let is_bounded = || blob_files(dir.path()) < 70;
    assert!(harness::eventually(Duration::from_secs(120), is_bounded));
}

#[test]
fn a_sparse_reserve_is_allocated_again() {
    let dir = tempfile::tempdir().unwrap();
    drop(open_sled(dir.path()));
    let path = dir.path().join("reserve");
    let len = std::fs::metadata(&path).unwrap().len();
    std::fs::File::create(&path).unwrap().set_len(len).unwrap();
    let _backend = open_sled(dir.path());
    let reserve = std::fs::metadata(&path).unwrap();
    assert_eq!(crate::disk::allocated_bytes(&reserve), len);
}

/// On NFS an exclusive lock fails on a file that is open for reading only.
#[test]
fn waiting_for_the_engine_takes_no_exclusive_lock() {
    let dir = tempfile::tempdir().unwrap();
    let backend = open_sled(dir.path());
    await_closed(dir.path(), Duration::ZERO).unwrap_err();
    drop(backend);
    let database = std::fs::File::open(dir.path().join("db")).unwrap();
    database.lock_shared().unwrap();
    await_closed(dir.path(), Duration::ZERO).unwrap();
}
