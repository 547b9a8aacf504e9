use std::fs::{self, File};

use super::*;
use crate::path_of;

#[test]
fn a_walk_stays_in_a_directory_that_is_replaced_by_a_symlink() {
    let scratch = tempfile::tempdir().unwrap();
    let base = scratch.path().canonicalize().unwrap();
    let [volume, outside] = ["volume", "outside"].map(|name| base.join(name));
    for directory in [&volume.join("data"), &outside] {
        fs::create_dir_all(directory).unwrap();
        for name in ["a", "b"] {
            fs::write(directory.join(name), "").unwrap();
        }
    }
    let mut visited = Vec::new();
    let visit = |step, node: &Node<'_>| {
        if step == Visit::File && visited.is_empty() {
            fs::rename(volume.join("data"), volume.join("moved"))?;
            std::os::unix::fs::symlink(&outside, volume.join("data"))?;
        }
        if step != Visit::Enter {
            let file = node.open()?;
            visited.push(fs::read_link(path_of(&file))?);
        }
        Ok(true)
    };
    walk(File::open(&volume).unwrap(), visit).unwrap();
    assert!(
        visited.iter().all(|it| it.starts_with(&volume)),
        "{visited:?}"
    );
    for name in ["moved/a", "moved/b", "moved"] {
        assert!(visited.contains(&volume.join(name)), "{visited:?}");
    }
    assert_eq!(visited.last(), Some(&volume));
}
