use std::os::unix::fs::symlink;

use super::*;

/// A scratch directory with `root` and `outside` in it.
fn scratch() -> (tempfile::TempDir, PathBuf, PathBuf) {
    let scratch = tempfile::tempdir().unwrap();
    let base = scratch.path().canonicalize().unwrap();
    let [root, outside] = ["root", "outside"].map(|name| base.join(name));
    std::fs::create_dir_all(root.join("data")).unwrap();
    std::fs::create_dir(&outside).unwrap();
    (scratch, root, outside)
}

fn is_empty(directory: &Path) -> bool {
    std::fs::read_dir(directory).unwrap().next().is_none()
}

#[test]
fn symlinks_in_a_file_system_resolve_as_after_chroot() {
    let (_scratch, path, outside) = scratch();
    symlink("/data", path.join("data/absolute")).unwrap();
    symlink("../../outside", path.join("data/up")).unwrap();
    symlink("loop", path.join("loop")).unwrap();
    let root = Root::file_system(&path).unwrap();
    for (given, resolved) in [
        ("/data/absolute/file", "/data/file"),
        ("data/up/file", "/outside/file"),
        ("../.././data/../top", "/top"),
    ] {
        let entry = root.create(given, false).unwrap();
        assert_eq!(entry.path(), Path::new(resolved));
        assert!(path.join(entry.relative_path()).is_file());
    }
    assert!(is_empty(&outside));
    assert_eq!(root.find("loop").unwrap_err(), Errno::LOOP);
    assert_eq!(root.find("top/..").unwrap_err(), Errno::NOTDIR);
    assert_eq!(root.create("top", true).unwrap_err(), Errno::NOTDIR);
    assert_eq!(root.create("data", false).unwrap_err(), Errno::ISDIR);
}

#[test]
fn a_magic_link_is_not_followed() {
    let root = Root::file_system(Path::new("/")).unwrap();
    assert!(root.find("/proc/self/fd").unwrap().is_directory());
    assert_eq!(root.find("/proc/self/root").unwrap_err(), Errno::LOOP);
}

#[test]
fn a_volume_follows_only_the_symlinks_that_stay_in_it() {
    let (_scratch, path, outside) = scratch();
    symlink("../root/data", path.join("relative")).unwrap();
    symlink(path.join("data"), path.join("absolute")).unwrap();
    symlink(&outside, path.join("out")).unwrap();
    let root = Root::volume(&path).unwrap();
    for given in ["data/a/b", "relative/a/b", "./absolute/a/b"] {
        let entry = root.create(given, true).unwrap();
        assert_eq!(entry.path(), Path::new("/data/a/b"));
    }
    for given in ["out/new", "../outside/new"] {
        assert_eq!(root.create(given, true).unwrap_err(), Errno::XDEV);
    }
    assert!(is_empty(&outside));
}

#[test]
fn a_directory_that_becomes_a_symlink_midway_leads_nowhere_else() {
    let (_scratch, path, outside) = scratch();
    let root = Root::volume(&path).unwrap();
    let swap_and_create = |parent: &Entry, name: &OsStr, is_last| {
        if is_last {
            std::fs::rename(path.join("data"), path.join("moved")).unwrap();
            symlink(&outside, path.join("data")).unwrap();
        }
        parent.create(name, true).map(drop)
    };
    root.resolve(Path::new("data/new"), swap_and_create)
        .unwrap();
    assert!(path.join("moved/new").is_dir() && is_empty(&outside));
}

#[test]
fn only_a_small_regular_file_is_read() {
    let (_scratch, path, _) = scratch();
    std::fs::write(path.join("file"), "text").unwrap();
    fs::mkfifoat(fs::CWD, path.join("fifo"), Mode::RWXU).unwrap();
    let root = Root::file_system(&path).unwrap();
    assert_eq!(root.read("file", 4).unwrap(), b"text");
    assert!(matches!(root.read("file", 3), Err(Error::TooLarge(3))));
    assert!(matches!(root.read("fifo", 4), Err(Error::NotRegular)));
    let file = root.find("file").unwrap();
    std::fs::rename(path.join("fifo"), path.join("file")).unwrap();
    assert_eq!(root.open(&file, OFlags::RDONLY).unwrap_err(), Errno::STALE);
}
