//! The member's unit: that of the .deb, with this program, the member's directories and their owner.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use osutil::systemd::{files, syntax};
use store::config::Config;

use crate::service::error::Error;

pub(crate) const NAME: &str = "pintle-etcd.service";
const PACKAGED: &str = include_str!("../../pintle-etcd.service");
/// Also marks the unit as Pintle's.
const HEADER: &str = "# Written by `etcd service install`, which replaces this file. Make changes with `systemctl edit`.\n";

pub(crate) fn path() -> PathBuf {
    Path::new(files::UNIT_DIR).join(NAME)
}

/// Whether `install` has written the unit. It is an error if someone else has.
pub(crate) fn is_installed() -> Result<bool, Error> {
    match files::read(&path())? {
        Some(text) if text.starts_with(HEADER.as_bytes()) => Ok(true),
        Some(_) => Err(Error::ForeignUnit(path())),
        None if Path::new("/lib/systemd/system").join(NAME).exists() => Err(Error::Packaged),
        None => Ok(false),
    }
}

pub(crate) fn render(config: &Config) -> Result<String, Error> {
    let program = std::env::current_exe().map_err(Error::read("/proc/self/exe"))?;
    let program = program
        .to_str()
        .ok_or_else(|| Error::NotUtf8(program.clone()))?;
    syntax::check_program(program)?;
    let mut directories = Vec::new();
    let optional = config.wal_dir.iter().chain(&config.archive_dir);
    for directory in [&config.data_dir].into_iter().chain(optional) {
        let directory = directory.to_string_lossy();
        syntax::check_directory(&directory)?;
        directories.push(syntax::quote(&directory));
    }
    let (user, group) = owner(&config.data_dir);
    let replace = |line: &str| match line.split_once('=').unwrap_or_default().0 {
        "RequiresMountsFor" => format!("RequiresMountsFor={}\n", directories.join(" ")),
        "User" => format!("User={user}\n"),
        "Group" => format!("Group={group}\n"),
        // With `@`, the next word is the program's name, which selects the role in a multi-call binary.
        "ExecStart" => format!("ExecStart={} etcd\n", syntax::quote(&format!("@{program}"))),
        _ => format!("{line}\n"),
    };
    Ok(HEADER.to_owned() + &String::from_iter(PACKAGED.lines().map(replace)))
}

/// The user and group that own the member's files, else its empty directory, else root's.
pub(crate) fn owner(data_dir: &Path) -> (u32, u32) {
    let found = fs::metadata(data_dir.join("member")).or_else(|_| fs::metadata(data_dir));
    found.map_or((0, 0), |it| (it.uid(), it.gid()))
}
