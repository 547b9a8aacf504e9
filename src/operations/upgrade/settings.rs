//! What a server or node is given at its next start, whichever release that is.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::state::config::{self, unparsed};
use crate::state::settings::role_args::RoleArg;

/// A command line and its config files. The files are read as they are now, so what was written there counts before the
/// restart.
pub(super) struct Settings {
    arguments: Vec<String>,
    directory: PathBuf,
}

impl Settings {
    pub(super) fn of_process(pid: u32) -> io::Result<Self> {
        let process = PathBuf::from(format!("/proc/{pid}"));
        let read =
            |name| fs::read(process.join(name)).map(|it| String::from_utf8_lossy(&it).into_owned());
        let (arguments, variables) = (read("cmdline")?, read("environ")?);
        let mut arguments = Vec::from_iter(arguments.split_terminator('\0').map(str::to_owned));
        if unparsed::given(&arguments, "config").is_empty() {
            let variables = variables.split('\0').filter_map(|it| it.split_once('='));
            let named = variables.filter(|it| it.0 == config::VARIABLE && !it.1.is_empty());
            arguments.extend(named.map(|it| format!("--config={}", it.1)));
        }
        Self::of(arguments, &process.join("cwd"))
    }

    /// Relative paths start from `directory`.
    pub(super) fn of(arguments: Vec<String>, directory: &Path) -> io::Result<Self> {
        for file in unparsed::files_of(&arguments, directory) {
            fs::File::open(file)?;
        }
        let directory = directory.to_owned();
        Ok(Self {
            arguments,
            directory,
        })
    }

    /// Whether a flag is given, and not as a switch that is off.
    pub(super) fn has(&self, flag: &str) -> bool {
        let is_off =
            |it: &String| ["false", "no", "off"].contains(&it.trim().to_lowercase().as_str());
        self.values(flag).last().is_some_and(|it| !is_off(it))
    }

    /// Whether `--enable` or `--disable` names an add-on.
    pub(super) fn switches(&self, addon: &str) -> bool {
        let lists = [self.values("enable"), self.values("disable")].concat();
        lists
            .iter()
            .flat_map(|it| it.split(','))
            .any(|it| it == addon)
    }

    /// The flags for the API server.
    pub(super) fn api_server(&self) -> Vec<RoleArg> {
        let flags = self.values("kube-apiserver-arg");
        flags.iter().filter_map(|it| it.parse().ok()).collect()
    }

    fn values(&self, flag: &str) -> Vec<String> {
        unparsed::effective(&self.arguments, &self.directory, flag)
    }
}

#[test]
fn only_the_settings_in_effect_count() {
    let directory = tempfile::tempdir().unwrap();
    let config = "# s3-bucket: a\nno-snapshot-encryption: false\ncni-conf-dir: /a\ndisable: [dns]\n\
                  kube-apiserver-arg: [anonymous-auth=false]\n";
    fs::write(directory.path().join("no-node"), config).unwrap();
    let arguments =
        "--disable=pod-network,gateway --config no-node --kube-apiserver-arg --v=2 --wireguard";
    let arguments = arguments.split(' ').map(str::to_owned).collect();
    let settings = Settings::of(arguments, directory.path()).unwrap();
    assert!(settings.has("cni-conf-dir") && settings.has("wireguard"));
    for flag in ["no-node", "s3-bucket", "no-snapshot-encryption"] {
        assert!(!settings.has(flag), "{flag}");
    }
    assert!(settings.switches("pod-network") && !settings.switches("dns"));
    assert_eq!(
        Vec::from_iter(settings.api_server().iter().map(|it| it.to_string())),
        ["v=2"]
    );
}
