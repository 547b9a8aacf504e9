//! Runtime handlers: maps the `handler` of a RuntimeClass to the built-in runtime or to an external OCI runtime.
//!
//! Any user who can create a RuntimeClass chooses the name, so it only selects among the programs that are listed here
//! or in the node's flags.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use std::{env, io};

use crate::oci::OciRuntime;

/// The name of the built-in runtime, as a handler and as a handler's program.
const BUILT_IN: &str = "pintle";

/// The handlers that need no configuration: each runs the program of its name.
const WELL_KNOWN: [&str; 3] = ["crun", "runc", "runsc"];

const VERSION_TIMEOUT: Duration = Duration::from_secs(30);

/// The flags that configure runtime handlers.
#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args)]
pub struct Handlers {
    /// A RuntimeClass handler besides runc, crun and runsc, with its OCI runtime and that program's flags, such as
    /// "kvm=runsc --platform=kvm"; can be repeated
    #[arg(long, value_name = "NAME=PROGRAM", value_parser = parse)]
    runtime_handler: Vec<Handler>,
    /// Handler for pods without a RuntimeClass, such as runc or runsc [default: pintle, the built-in runtime]
    #[arg(long, value_name = "NAME")]
    default_runtime: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Handler {
    name: String,
    program: String,
    arguments: Vec<String>,
}

/// Why a runtime handler cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HandlerError {
    /// No handler has this name. The text begins as containerd's.
    #[error("no runtime for {0:?} is configured: add it with --runtime-handler")]
    Unknown(String),
    /// The handler's program is not there.
    #[error(
        "runtime handler {name:?} needs the program {program}, which is not installed on this node"
    )]
    Missing {
        /// The handler.
        name: String,
        /// A path, or a name that is not on the `PATH`.
        program: String,
    },
    /// The handler's program does not run.
    #[error("failed to run {} --version: {source}", program.display())]
    Broken {
        /// Its path.
        program: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The node itself runs in a user namespace.
    #[error("runtime handler {0:?} is not available on a rootless node")]
    Rootless(String),
}

impl Handlers {
    /// Checks the default handler, and logs a warning for each configured one whose program is missing.
    ///
    /// # Errors
    ///
    /// If no handler has the default's name.
    pub fn check(&self) -> Result<(), HandlerError> {
        self.handler("")?;
        let configured = self.runtime_handler.iter().map(|handler| &handler.name);
        for name in BTreeSet::from_iter(configured.chain(&self.default_runtime)) {
            if let Err(error) = self.locate(name) {
                tracing::warn!(%error, "pods of this runtime handler will not start");
            }
        }
        Ok(())
    }

    /// The usable handlers, each with whether it is the built-in runtime. The default comes first, without a name.
    pub(crate) fn available(&self) -> Vec<(&str, bool)> {
        let configured = self.runtime_handler.iter().map(|one| one.name.as_str());
        let names = BTreeSet::from_iter(configured.chain(WELL_KNOWN).chain(["", BUILT_IN]));
        let usable = |name| Some((name, self.locate(name).ok()?.is_none()));
        names.into_iter().filter_map(usable).collect()
    }

    /// The external runtime of a handler; `None` for the built-in one.
    pub(crate) async fn resolve(&self, name: &str) -> Result<Option<OciRuntime>, HandlerError> {
        let Some((program, arguments)) = self.locate(name)? else {
            return Ok(None);
        };
        // gVisor is recognized under any name, and behind a wrapper script.
        let version = version(&program).await.map_err(|source| {
            let program = program.clone();
            HandlerError::Broken { program, source }
        })?;
        Ok(Some(OciRuntime {
            program,
            arguments,
            search_path: env::var("PATH").unwrap_or_default(),
            is_gvisor: version.starts_with(b"runsc "),
        }))
    }

    /// The path and the flags of a handler's program; `None` for the built-in runtime.
    fn locate(&self, name: &str) -> Result<Option<(PathBuf, Vec<String>)>, HandlerError> {
        let Handler {
            name,
            program,
            arguments,
        } = self.handler(name)?;
        if program == BUILT_IN {
            return Ok(None);
        }
        if crate::rootless::in_user_namespace() {
            return Err(HandlerError::Rootless(name));
        }
        match find(&program) {
            Some(path) => Ok(Some((path, arguments))),
            None => Err(HandlerError::Missing { name, program }),
        }
    }

    fn handler(&self, name: &str) -> Result<Handler, HandlerError> {
        let name = match name {
            "" => self.default_runtime.as_deref().unwrap_or(BUILT_IN),
            name => name,
        };
        let is_default = self.default_runtime.as_deref() == Some(name);
        match self.runtime_handler.iter().rfind(|one| one.name == name) {
            Some(configured) => Ok(configured.clone()),
            // Manifests name runc for an ordinary container, which the built-in runtime isolates alike.
            None if name == "runc" && !is_default && !can_run("runc") => self.handler(BUILT_IN),
            None if name == BUILT_IN || WELL_KNOWN.contains(&name) => Ok(Handler {
                name: name.to_owned(),
                program: name.to_owned(),
                arguments: Vec::new(),
            }),
            None => Err(HandlerError::Unknown(name.to_owned())),
        }
    }
}

fn parse(text: &str) -> Result<Handler, &'static str> {
    let (name, command) = text.split_once('=').ok_or("expected NAME=PROGRAM")?;
    let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
    if !(1..=63).contains(&name.len()) || !name.bytes().all(is_allowed) || name == BUILT_IN {
        return Err("the name must be a lower-case DNS label other than pintle");
    }
    let mut words = command.split_whitespace().map(str::to_owned);
    let program = words.next().ok_or("expected a program after the =")?;
    if program.contains('/') && !program.starts_with('/') {
        return Err("the program must be an absolute path, or a name to find on the PATH");
    }
    let arguments: Vec<String> = words.collect();
    if program == BUILT_IN && !arguments.is_empty() {
        return Err("the built-in runtime takes no flags");
    }
    Ok(Handler {
        name: name.to_owned(),
        program,
        arguments,
    })
}

fn can_run(program: &str) -> bool {
    !crate::rootless::in_user_namespace() && find(program).is_some()
}

/// An executable file, by its absolute path or in an absolute directory of the `PATH`.
fn find(program: &str) -> Option<PathBuf> {
    let mut found = which::which_all_global(program).ok()?;
    found.find(|path| path.is_absolute())
}

async fn version(program: &Path) -> io::Result<Vec<u8>> {
    let mut command = tokio::process::Command::new(program);
    command
        .arg("--version")
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let output = tokio::time::timeout(VERSION_TIMEOUT, command.output()).await??;
    match output.status.success() {
        true => Ok(output.stdout),
        false => Err(io::Error::other(output.status.to_string())),
    }
}

#[cfg(test)]
mod tests;
