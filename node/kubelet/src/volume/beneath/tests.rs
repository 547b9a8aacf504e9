#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::cell::RefCell;
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};

use super::*;

/// A scratch directory with `volume` and `outside` in it.
fn scratch() -> (tempfile::TempDir, PathBuf, PathBuf) {
    let scratch = tempfile::tempdir().unwrap();
    let root = scratch.path().canonicalize().unwrap();
    let [volume, outside] = ["volume", "outside"].map(|name| root.join(name));
    fs::create_dir(&volume).unwrap();
    fs::create_dir(&outside).unwrap();
    (scratch, volume, outside)
}

#[test]
fn a_sub_path_follows_only_the_symlinks_that_stay_in_the_volume() {
    let (_scratch, volume, outside) = scratch();
    fs::set_permissions(&volume, fs::Permissions::from_mode(0o2777)).unwrap();
    fs::create_dir(volume.join("data")).unwrap();
    symlink("data", volume.join("relative")).unwrap();
    symlink(volume.join("data"), volume.join("absolute")).unwrap();
    symlink(&outside, volume.join("out")).unwrap();
    let open = |path: &str| open_or_create(&volume, Path::new(path));
    for path in ["data/a/b", "relative/a/b", "./absolute/a/b"] {
        let opened = fs::read_link(path_of(&open(path).unwrap())).unwrap();
        assert_eq!(opened, volume.join("data/a/b"));
        let mode = fs::metadata(opened).unwrap().permissions().mode();
        assert_eq!(mode & 0o7777, 0o2777);
    }
    assert!(matches!(open("out/new"), Err(Error::Outside)));
    assert_eq!(fs::read_dir(outside).unwrap().count(), 0);
}

#[test]
fn a_walk_stays_in_a_directory_that_is_replaced_by_a_symlink() {
    let (_scratch, volume, outside) = scratch();
    fs::create_dir(volume.join("data")).unwrap();
    for name in ["a", "b"] {
        fs::write(volume.join("data").join(name), "").unwrap();
        fs::write(outside.join(name), "").unwrap();
    }
    let visited = RefCell::new(Vec::new());
    let visit = |file: &OwnedFd, _: &Stat| {
        if visited.borrow().is_empty() {
            fs::rename(volume.join("data"), volume.join("moved"))?;
            symlink(&outside, volume.join("data"))?;
        }
        visited.borrow_mut().push(fs::read_link(path_of(file))?);
        Ok(())
    };
    walk(&volume, &visit).unwrap();
    let visited = visited.into_inner();
    assert!(
        visited.iter().all(|it| it.starts_with(&volume)),
        "{visited:?}"
    );
    for name in ["moved/a", "moved/b", "moved"] {
        assert!(visited.contains(&volume.join(name)), "{visited:?}");
    }
    assert_eq!(visited.last(), Some(&volume));
}
