use std::io::Read as _;
use std::time::{Duration, Instant};

use flate2::read::GzDecoder;

use super::*;

fn rotation(text: &str) -> Rotation {
    serde_json::from_str(text).unwrap()
}

fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let mut names: Vec<String> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

/// Waits until the directory has the expected files.
fn settled(directory: &Path, is_valid: impl Fn(&[String]) -> bool) -> Vec<String> {
    let began = Instant::now();
    loop {
        let names = names(directory);
        if is_valid(&names) || began.elapsed() > Duration::from_secs(20) {
            return names;
        }
        thread::yield_now();
    }
}

#[test]
fn a_full_file_is_rotated_and_backups_are_limited() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("logs").join("etcd.log");
    let kept = rotation(r#"{"maxsize":1,"maxbackups":2}"#);
    let mut file = Rotating::open(&path, kept, 0o600).unwrap();
    let line = vec![b'x'; 600 * 1024];
    for _ in 0..5 {
        file.write(&line).unwrap();
    }
    let names = settled(path.parent().unwrap(), |names| names.len() == 3);
    assert_eq!(names.len(), 3, "{names:?}");
    assert!(names[0].starts_with("etcd-20") && names[0].ends_with(".log"));
    assert_eq!(names[2], "etcd.log");
    assert_eq!(fs::metadata(&path).unwrap().len(), line.len() as u64);
    // Reopening appends to the file.
    let mut file = Rotating::open(&path, kept, 0o600).unwrap();
    file.write(b"short\n").unwrap();
    assert_eq!(fs::metadata(&path).unwrap().len(), line.len() as u64 + 6);
}

#[test]
fn rotated_files_are_compressed_and_old_ones_removed() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let old = directory.path().join("log-2020-01-01T00-00-00.000");
    let other = directory.path().join("log-of-somebody-else");
    fs::write(&old, "old").unwrap();
    fs::write(&other, "kept").unwrap();
    let compressing = rotation(r#"{"maxsize":1,"maxage":7,"compress":true,"localtime":true}"#);
    let mut file = Rotating::open(&path, compressing, 0o600).unwrap();
    let line = vec![b'x'; 1024 * 1024];
    file.write(&line).unwrap();
    file.write(b"y").unwrap();
    let is_compressed =
        |names: &[String]| names.len() == 3 && names.iter().any(|name| name.ends_with(COMPRESSED));
    let names = settled(directory.path(), is_compressed);
    assert!(
        is_compressed(&names) && !old.exists() && other.exists(),
        "{names:?}"
    );
    let compressed = directory.path().join(&names[1]);
    let mut text = Vec::new();
    GzDecoder::new(File::open(compressed).unwrap())
        .read_to_end(&mut text)
        .unwrap();
    assert_eq!(text, line);
}
