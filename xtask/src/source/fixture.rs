//! Small workspaces for the tests of the source checks.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::run_quietly;

const MANIFEST: &str = "[workspace]\n[package]\nname = 'demo'\nedition = '2024'\n";

/// Creates a repository with the package `demo`, whose manifest ends with `settings`.
pub(crate) fn workspace(settings: &str, files: &[(&str, &str)]) -> TempDir {
    let root = TempDir::new().unwrap();
    fs::write(
        root.path().join("Cargo.toml"),
        [MANIFEST, settings].concat(),
    )
    .unwrap();
    for (name, text) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    for arguments in [["init", "."], ["add", "."]] {
        let mut git = Command::new("git");
        // In a git hook, these point at the real repository.
        git.env_remove("GIT_DIR").env_remove("GIT_INDEX_FILE");
        run_quietly(git.args(arguments).current_dir(&root)).unwrap();
    }
    root
}
