//! What `pintle service install` makes of its command line: the unit's arguments, and the file with the flags.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, ensure};
use clap::{ArgMatches, FromArgMatches as _};

use super::FLAGS_FILE;
use crate::running::up_flags::UpFlags;
use crate::state::settings::role_args;
use crate::state::{config, data_dir};

const DEFAULT_DATA_DIR: &str = "/var/lib/pintle";
const HEADER: &str =
    "# The flags of the Pintle service. After a change, run `systemctl restart pintle`.\n";

/// A service that is about to be installed.
pub(super) struct Plan {
    /// `up` or `join`, and its config files.
    pub(super) arguments: Vec<String>,
    /// The new content of the flags file; `None` keeps the file.
    pub(super) flags: Option<String>,
    /// The effective flags, with an absolute data directory.
    pub(super) up: UpFlags,
    /// Whether the machine is known to run a server; a token does not show its role here.
    pub(super) is_server: bool,
}

impl Plan {
    /// Plans for `command`, or for the `installed` arguments if that is empty.
    pub(super) fn new(command: &[OsString], installed: Option<&[String]>) -> anyhow::Result<Self> {
        if let (true, Some(installed)) = (command.is_empty(), installed) {
            let words: Vec<OsString> = installed.iter().map(OsString::from).collect();
            let (name, matches) = parse(&words, true)?;
            return Self::with(
                installed.to_vec(),
                None,
                &name,
                UpFlags::from_arg_matches(&matches)?,
            );
        }
        let mut words = command.to_vec();
        if words
            .first()
            .is_none_or(|word| word.as_encoded_bytes().starts_with(b"-"))
        {
            words.insert(0, "up".into());
        }
        ensure!(
            words[0] == "up" || words[0] == "join",
            "the service runs `up`, `join` or `etcd`, not {:?}",
            words[0]
        );
        let (name, effective) = parse(&words, true)?;
        let (_, given) = parse(&words, false)?;
        let root = crate::command();
        let definition = root.find_subcommand(&name).unwrap_or(&root);
        let mut flags = format!("{HEADER}{}", config::render(definition, &given)?);
        let mut up = UpFlags::from_arg_matches(&effective)?;
        let flag = config::flag_of(definition, "data-dir");
        if !flag.is_some_and(|flag| config::is_given(&effective, flag)) {
            up.data_dir = default_data_dir(&up.data_dir, installed)?;
            flags.push_str(&format!(
                "data-dir: {}\n",
                serde_json::to_string(text(&up.data_dir)?)?
            ));
        }
        let mut arguments = vec![name.clone()];
        for file in config::files(&given) {
            let file = std::path::absolute(file)?;
            ensure!(
                file != Path::new(FLAGS_FILE),
                "{FLAGS_FILE} would be overwritten: to keep it, run `pintle service install` without flags"
            );
            arguments.push(format!("--config={}", text(&file)?));
        }
        arguments.push(format!("--config={FLAGS_FILE}"));
        Self::with(arguments, Some(flags), &name, up)
    }

    fn with(
        arguments: Vec<String>,
        flags: Option<String>,
        name: &str,
        mut up: UpFlags,
    ) -> anyhow::Result<Self> {
        up.data_dir = std::path::absolute(&up.data_dir)?;
        let is_server = name == "up" || data_dir::is_server(&up.data_dir);
        Ok(Self {
            arguments,
            flags,
            up,
            is_server,
        })
    }
}

/// A path as text, which unit files need.
pub(super) fn text(path: &Path) -> anyhow::Result<&str> {
    path.to_str()
        .with_context(|| format!("the path {} is not UTF-8", path.display()))
}

/// The subcommand's name and flags, with those of its config files or without.
fn parse(words: &[OsString], reads_files: bool) -> anyhow::Result<(String, ArgMatches)> {
    let arguments = [&[OsString::from("pintle")], words].concat();
    let (command, arguments) = match reads_files {
        true => config::apply(crate::command(), arguments, Vec::new)?,
        // A flag may require one that is in a file.
        false => (crate::command().ignore_errors(true), arguments),
    };
    let mut matches = command.try_get_matches_from(arguments).map_err(|error| {
        if !error.use_stderr() {
            error.exit();
        }
        anyhow!(role_args::summary(&error.to_string()))
    })?;
    matches
        .remove_subcommand()
        .context("expected `up` or `join`")
}

/// The directory of the installed service, else the one that `pintle up` has made here, else the usual one.
fn default_data_dir(local: &Path, installed: Option<&[String]>) -> anyhow::Result<PathBuf> {
    if installed.is_some() {
        let plan = Plan::new(&[], installed);
        let plan =
            plan.context("failed to find the installed service's data directory: pass --data-dir")?;
        return Ok(plan.up.data_dir);
    }
    Ok(match data_dir::exists(local) {
        true => std::path::absolute(local)?,
        false => DEFAULT_DATA_DIR.into(),
    })
}
