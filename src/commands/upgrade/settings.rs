//! What a server or node is given at its next start, whichever release that is.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::state::config;

/// The words of a command line and its config files. The files are read as they are now, so what was written there
/// counts before the restart.
pub(super) struct Settings(String);

impl Settings {
    pub(super) fn of_process(pid: u32) -> io::Result<Self> {
        let process = PathBuf::from(format!("/proc/{pid}"));
        let read =
            |name| fs::read(process.join(name)).map(|it| String::from_utf8_lossy(&it).into_owned());
        let (arguments, variables) = (read("cmdline")?, read("environ")?);
        let named = variables
            .split('\0')
            .filter_map(|it| it.strip_prefix(config::VARIABLE)?.strip_prefix('='));
        let named = named
            .filter(|it| !it.is_empty())
            .map(|it| format!("--config={it}"));
        let arguments = arguments.split('\0').map(str::to_owned).chain(named);
        Self::of(arguments.collect(), &process.join("cwd"))
    }

    /// Relative paths start from `directory`.
    pub(super) fn of(mut words: Vec<String>, directory: &Path) -> io::Result<Self> {
        let separate = words
            .windows(2)
            .filter(|it| it[0] == "--config")
            .map(|it| it[1].as_str());
        let files = separate.chain(words.iter().filter_map(|it| it.strip_prefix("--config=")));
        let contents: io::Result<Vec<_>> = files.map(|it| fs::read(directory.join(it))).collect();
        for content in contents? {
            // Parsed, so that comments do not count.
            words.extend(goyaml::read(&content).map(|it| it.value.to_string()));
        }
        Ok(Self(words.join(" ")))
    }

    /// Whether a flag or a value is given.
    pub(super) fn has(&self, word: &str) -> bool {
        let mut words = self
            .0
            .split(|it: char| !it.is_alphanumeric() && !"-/.".contains(it));
        words.any(|it| it.trim_start_matches('-') == word)
    }
}

#[test]
fn a_setting_is_a_whole_word_of_the_arguments_or_a_config_file() {
    let directory = tempfile::tempdir().unwrap();
    let config = "# no-snapshot-encryption: true\ncni-conf-dir: /a\n";
    fs::write(directory.path().join("no-node.yaml"), config).unwrap();
    let arguments = ["--disable=dns,pod-network", "--config", "no-node.yaml"].map(str::to_owned);
    let settings = Settings::of(arguments.into(), directory.path()).unwrap();
    for word in ["disable", "pod-network", "cni-conf-dir"] {
        assert!(settings.has(word), "{word}");
    }
    for word in ["no-node", "network", "no-snapshot-encryption"] {
        assert!(!settings.has(word), "{word}");
    }
}
