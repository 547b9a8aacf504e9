//! Starts a real process on damaged copies (images) of a small data directory.
//!
//! It must never serve wrong data, silently lose acknowledged data, exit without logging the location of the damage, or
//! hang.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use harness::{Error, Options, Server, eventually};
use proto::mvccpb::KeyValue;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tempfile::TempDir;

use crate::client::Client;
use crate::copy::{copy_dir, is_zero};

const SECTOR: u64 = 512;
/// Images of each kind: evenly spread over the log's sectors.
const IMAGES: u64 = 14;
const SEED: u64 = 3;
/// How long a checkpoint may take.
const CHECKPOINT_LIMIT: Duration = Duration::from_secs(60);

/// The result of starting on an image.
#[derive(Debug)]
enum Outcome {
    /// The server exited with this fatal line.
    Refused(String),
    /// It serves these pairs, ordered by revision.
    Serves(Vec<KeyValue>),
    /// The server runs, but reading the pairs fails with this error.
    Unreadable(String),
}

/// An undamaged data directory and its contents.
struct Base {
    dir: TempDir,
    /// In the order of their revisions, all different keys.
    pairs: Vec<KeyValue>,
}

impl Base {
    /// Writes one key after the other, of sizes around that of a sector.
    async fn make(count: u32, size: u32, flags: &[&str]) -> Base {
        let dir = TempDir::with_prefix("pintle-image-").unwrap();
        let mut server = start(dir.path(), flags).unwrap();
        let mut client = Client::connect(&server.client_url()).await.unwrap();
        for number in 0..count {
            let mut value = vec![number as u8 + 1; (number * 97 % size) as usize];
            // Incompressible values are stored in a separate file of the checkpoint.
            if number % 50 < 25 {
                StdRng::seed_from_u64(number.into()).fill(&mut value[..]);
            }
            client
                .put(format!("key{number:04}"), value, 0)
                .await
                .unwrap();
        }
        let pairs = by_revision(client.all().await.unwrap().1);
        assert_eq!(pairs.len(), count as usize);
        // Shutdown does not wait for a checkpoint in progress.
        if flags
            .iter()
            .any(|flag| flag.starts_with("--snapshot-count"))
        {
            let saved = eventually(CHECKPOINT_LIMIT, || server.log().contains("saved snapshot"));
            assert!(saved, "no checkpoint was saved");
        }
        server.stop().unwrap();
        Base { dir, pairs }
    }

    /// A copy of its data directory.
    fn copy(&self) -> TempDir {
        let copy = TempDir::with_prefix("pintle-image-").unwrap();
        copy_dir(&self.dir.path().join("data"), &copy.path().join("data")).unwrap();
        copy
    }

    fn log(&self) -> PathBuf {
        self.dir.path().join(FIRST_SEGMENT)
    }
}

const FIRST_SEGMENT: &str = "data/member/wal/0000000000000000.wal";

fn by_revision(mut pairs: Vec<KeyValue>) -> Vec<KeyValue> {
    pairs.sort_unstable_by_key(|kv| kv.mod_revision);
    pairs
}

fn start(dir: &Path, flags: &[&str]) -> Result<Server, Error> {
    let binary = harness::binary("etcd").unwrap();
    let mut options = Options::new(binary).flags(flags.iter().copied());
    options.dir = Some(dir.to_path_buf());
    Server::start_with(options)
}

/// Starts the image in `dir`.
async fn outcome(dir: &Path) -> Outcome {
    let mut server = match start(dir, &[]) {
        Ok(server) => server,
        Err(Error::Exited { status, log, .. }) => {
            assert_eq!(status.code(), Some(1), "{log}");
            let fatal: Vec<&str> = log
                .lines()
                .filter(|line| line.contains("\"level\":\"fatal\""))
                .collect();
            assert_eq!(fatal.len(), 1, "{log}");
            assert!(log.lines().all(|line| line.starts_with('{')), "{log}");
            return Outcome::Refused(fatal[0].to_owned());
        }
        Err(error) => panic!("{error}"),
    };
    let mut client = Client::connect(&server.client_url()).await.unwrap();
    match client.all().await {
        Ok((_, pairs)) => Outcome::Serves(by_revision(pairs)),
        Err(status) => {
            // The damage is reported in the response, or in the log if the process exited.
            let log = server.log();
            let is_logged = status.message().contains("damaged") || log.contains("is damaged");
            assert!(is_logged, "{status}\n{log}");
            server.kill();
            Outcome::Unreadable(status.message().to_owned())
        }
    }
}

/// The bytes of the first segment up to the end of its last frame, in whole sectors.
fn written(log: &Path) -> u64 {
    let bytes = fs::read(log).unwrap();
    let mut sectors = bytes.chunks(SECTOR as usize);
    let last = sectors.rposition(|sector| !is_zero(sector)).unwrap() as u64;
    (last + 1) * SECTOR
}

fn write(image: &TempDir, at: u64, bytes: &[u8]) {
    let path = image.path().join(FIRST_SEGMENT);
    let file = OpenOptions::new().write(true).open(path).unwrap();
    file.write_all_at(bytes, at).unwrap();
}

/// Evenly spread sector boundaries after the WAL's first frame, including the last ones.
fn boundaries(end: u64) -> Vec<u64> {
    let sectors = end / SECTOR;
    let mut picked: Vec<u64> = (0..IMAGES)
        .map(|at| (1 + at * (sectors - 1) / IMAGES) * SECTOR)
        .collect();
    picked.extend([end - 2 * SECTOR, end - SECTOR]);
    picked.sort_unstable();
    picked.dedup();
    picked
}

/// If the WAL's tail never reached the disk, the member either starts with the prefix or detects that it needed the
/// missing part.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wal_without_its_tail_opens_as_a_prefix_or_is_rejected() {
    let base = Base::make(60, 1_500, &[]).await;
    let end = written(&base.log());
    let mut prefixes = 0;
    for boundary in boundaries(end) {
        let image = base.copy();
        write(&image, boundary, &vec![0; (end - boundary) as usize]);
        match outcome(image.path()).await {
            Outcome::Serves(pairs) => {
                assert!(base.pairs.starts_with(&pairs), "zeros from {boundary} on");
                prefixes += 1;
            }
            Outcome::Refused(line) => assert!(line.contains(".wal"), "{line}"),
            Outcome::Unreadable(text) => panic!("zeros from {boundary} on: {text}"),
        }
    }
    assert!(prefixes >= 5, "{prefixes} logs were cut");
}

/// Segments are preallocated, so a shortened file is damage and not a torn tail.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_truncated_segment_is_refused() {
    let base = Base::make(30, 1_500, &[]).await;
    let end = written(&base.log());
    for length in [0, SECTOR, end / 2 + 3, end, end + SECTOR] {
        let image = base.copy();
        let file = OpenOptions::new()
            .write(true)
            .open(image.path().join(FIRST_SEGMENT))
            .unwrap();
        file.set_len(length).unwrap();
        match outcome(image.path()).await {
            Outcome::Refused(line) => assert!(line.contains(FIRST_SEGMENT), "{line}"),
            other => panic!("{length} bytes of the log are left: {other:?}"),
        }
    }
}

/// A deleted checkpoint is rebuilt from the WAL, provided that the WAL is complete.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_checkpoint_is_rebuilt_from_a_complete_wal() {
    let base = Base::make(60, 1_500, &["--snapshot-count=25"]).await;
    let image = base.copy();
    fs::remove_dir_all(image.path().join("data/member/sled")).unwrap();
    match outcome(image.path()).await {
        Outcome::Serves(pairs) => assert!(pairs == base.pairs),
        other => panic!("{other:?}"),
    }
    // The reverse, a lost WAL, cannot be recovered.
    let image = base.copy();
    fs::remove_dir_all(image.path().join("data/member/wal")).unwrap();
    match outcome(image.path()).await {
        Outcome::Refused(line) => assert!(line.contains("checkpoint is at entry"), "{line}"),
        other => panic!("{other:?}"),
    }
}

/// All non-empty files, with their contents.
fn files_below(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir).unwrap() {
        let entry = entry.unwrap();
        if entry.file_type().unwrap().is_dir() {
            files.extend(files_below(&entry.path()));
            continue;
        }
        let bytes = fs::read(entry.path()).unwrap();
        if !is_zero(&bytes) {
            files.push((entry.path(), bytes));
        }
    }
    files.sort_unstable();
    files
}

mod long {
    use super::*;

    /// A flipped bit is either detected and its offset reported, or it is harmless and all data is intact.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_flipped_bit_in_the_wal_is_detected() {
        let base = Base::make(60, 1_500, &[]).await;
        let end = written(&base.log());
        let mut random = StdRng::seed_from_u64(SEED);
        let log = File::open(base.log()).unwrap();
        let mut refused = 0;
        let picked = boundaries(end);
        for boundary in &picked {
            let at = boundary - SECTOR + random.random_range(0..SECTOR);
            let mut byte = [0];
            log.read_exact_at(&mut byte, at).unwrap();
            let image = base.copy();
            write(&image, at, &[byte[0] ^ 1 << random.random_range(0..8)]);
            match outcome(image.path()).await {
                Outcome::Refused(line) => {
                    let named = line.contains(FIRST_SEGMENT) && line.contains("damaged at offset ");
                    assert!(named, "a flip at {at}: {line}");
                    refused += 1;
                }
                Outcome::Serves(pairs) => assert!(pairs == base.pairs, "a flip at {at}"),
                Outcome::Unreadable(text) => panic!("a flip at {at}: {text}"),
            }
        }
        assert!(
            refused * 2 > picked.len(),
            "{refused} of {} flips were noticed",
            picked.len()
        );
    }

    /// With a flipped bit in the checkpoint, the start fails or all data is intact. A damaged value may surface only on
    /// read, as an error and never as wrong data.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_flipped_bit_in_the_checkpoint_is_never_wrong_data() {
        let base = Base::make(150, 9_000, &["--snapshot-count=25"]).await;
        let mut random = StdRng::seed_from_u64(SEED);
        let root = base.dir.path().join("data/member");
        let files = files_below(&root.join("sled"));
        assert!(!files.is_empty());
        let used: Vec<Vec<usize>> = files
            .iter()
            .map(|(_, bytes)| (0..bytes.len()).filter(|at| bytes[*at] != 0).collect())
            .collect();
        let mut refused = 0;
        for number in 0..3 * IMAGES as usize {
            let (file, bytes) = &files[number % files.len()];
            let used = &used[number % files.len()];
            let at = used[random.random_range(0..used.len())];
            let mut damaged = bytes.clone();
            damaged[at] ^= 1 << random.random_range(0..8);
            let image = base.copy();
            let name = file.strip_prefix(base.dir.path()).unwrap();
            fs::write(image.path().join(name), damaged).unwrap();
            match outcome(image.path()).await {
                Outcome::Serves(pairs) => {
                    assert!(pairs == base.pairs, "a flip at {at} of {}", name.display());
                }
                Outcome::Refused(line) => {
                    assert!(
                        line.contains("checkpoint"),
                        "a flip at {at} of {}: {line}",
                        name.display()
                    );
                    refused += 1;
                }
                Outcome::Unreadable(_) => refused += 1,
            }
        }
        assert!(refused > 0, "no flip was noticed");
    }
}
