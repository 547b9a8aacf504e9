//! `ETCDCTL_*` environment variables. Each sets the flag of the same name; setting both is a fatal error, and a
//! variable that matches no flag logs a warning.

use std::ffi::OsStr;
use std::io::Write;
use std::os::unix::ffi::OsStrExt;

use super::Session;
use crate::exit::{self, Done, Failure};
use crate::flag::{Parsed, lossy};
use crate::log::Level;

const PREFIX: &str = "ETCDCTL_";
/// Selects the API version.
pub(crate) const API: &str = "ETCDCTL_API";

/// The variable of a flag.
pub(crate) fn variable(flag: &str) -> String {
    format!("{PREFIX}{}", flag.to_ascii_uppercase().replace('-', "_"))
}

/// Applies all variables to the flags a command inherits, and prints the settings if `--debug` is
/// on.
pub(crate) fn apply(session: &mut Session<'_>, flags: &mut Parsed) -> Done {
    let on_line: Vec<String> = session
        .inherited
        .iter()
        .filter(|f| flags.changed(f.name))
        .map(|f| variable(f.name))
        .collect();
    let mut used = Vec::new();
    for flag in &session.inherited {
        let name = variable(flag.name);
        let value = session.env.get(&name).filter(|v| !v.is_empty());
        if let Some(value) = value.filter(|_| !on_line.contains(&name)) {
            flags.set_from_variable(flag.name, value.as_bytes());
            used.push(name);
        }
    }
    for (name, value) in session.env.iter() {
        let name = lossy(name.as_bytes());
        if used.contains(&name) {
            continue;
        }
        if on_line.contains(&name) {
            return conflict(session, &name);
        }
        // `watch` reads these two itself.
        let of_watch = matches!(
            name.as_str(),
            "ETCDCTL_WATCH_KEY" | "ETCDCTL_WATCH_RANGE_END"
        );
        if name == API {
            warn_of_unknown_api(session, value)?;
        } else if name.starts_with(PREFIX) && !(of_watch && session.is_watch && !value.is_empty()) {
            let both = format!("{name}={}", lossy(value.as_bytes()));
            session.io.log(
                Level::Warn,
                "",
                "unrecognized environment variable",
                &[("environment-variable", both.into())],
            )?;
        }
    }
    if flags.switch("debug") {
        let mut names: Vec<_> = session.inherited.iter().map(|f| f.name).collect();
        names.sort_unstable();
        for name in names {
            writeln!(
                session.io.stderr,
                "{}={}",
                variable(name),
                flags.shown(name)
            )?;
        }
    }
    Ok(())
}

/// `2` never gets here, and an empty variable counts as unset.
fn warn_of_unknown_api(session: &mut Session<'_>, value: &OsStr) -> Done {
    if value.is_empty() || value == "3" {
        return Ok(());
    }
    let message = "unsupported API version: ETCDCTL_API must be 2 or 3; using 3";
    let variable = format!("{API}={}", lossy(value.as_bytes()));
    let fields = [("environment-variable", variable.into())];
    Ok(session.io.log(Level::Warn, "", message, &fields)?)
}

fn conflict(session: &mut Session<'_>, name: &str) -> Done {
    session.io.log(
        Level::Fatal,
        "",
        "conflicting environment variable is shadowed by corresponding command-line flag (either unset environment variable or disable flag))",
        &[("environment-variable", name.into())],
    )?;
    Err(Failure::Silent(exit::ERROR))
}
