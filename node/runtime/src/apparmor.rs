//! AppArmor: selects a container's profile, and loads the `RuntimeDefault` profile when it is first needed.

pub(crate) mod namespace;

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Once;

use proto::cri::LinuxContainerSecurityContext;
use proto::cri::security_profile::ProfileType;

/// The name of the profile in `apparmor/default.profile`. Pods and other profiles refer to it. A loaded profile is never
/// replaced, so a changed text takes effect at the next boot.
const DEFAULT: &str = "pintle-default-1";

/// Parsers that come with this file leave out network rules for mainline kernels, unless a profile names an ABI.
const ABI: &str = "/etc/apparmor.d/abi/3.0";

const LOADED: &str = "/sys/kernel/security/apparmor/profiles";

/// Why a profile cannot be enforced.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("apparmor is not supported: it is not enabled on this node")]
    Disabled,
    #[error("localhost AppArmor profile has no name")]
    NoName,
    #[error("apparmor profile not found {0}")]
    NotFound(String),
    #[error("failed to read {LOADED}: {0}")]
    List(#[source] std::io::Error),
    #[error("failed to load the default AppArmor profile with apparmor_parser: {0}")]
    LoadDefault(#[source] std::io::Error),
}

/// The profile of a container.
#[derive(Debug, PartialEq)]
enum Wanted<'a> {
    None,
    /// It names none, so it gets [`DEFAULT`] if the node has that.
    Implied,
    Named(&'a str),
}

/// The name of the loaded profile that confines a container; `None` if it runs unconfined. `takes_default` is whether its
/// pod can apply a profile that it has not asked for.
///
/// # Errors
///
/// If the container names a profile that cannot be enforced. It never runs without it.
pub(crate) fn profile(
    security: &LinuxContainerSecurityContext,
    takes_default: bool,
) -> Result<Option<String>, Error> {
    match wanted(security)? {
        Wanted::Named(name) => load(name).map(Some),
        Wanted::Implied if takes_default && may_confine() => Ok(default_if_available()),
        Wanted::Implied | Wanted::None => Ok(None),
    }
}

/// Whether the kernel has AppArmor, and this process may choose its children's profiles. A confined one passes its own on.
fn may_confine() -> bool {
    let own = fs::read_to_string("/proc/self/attr/apparmor/current");
    own.is_ok_and(|it| it.trim() == "unconfined") && !crate::rootless::in_user_namespace()
}

fn default_if_available() -> Option<String> {
    let warn = |error: &Error| {
        static WARNED: Once = Once::new();
        WARNED.call_once(
            || tracing::warn!(%error, "containers that name no AppArmor profile get none"),
        );
    };
    load(DEFAULT).inspect_err(warn).ok()
}

/// Makes sure that the kernel has a profile, and returns its name.
fn load(name: &str) -> Result<String, Error> {
    let enabled = fs::read_to_string("/sys/module/apparmor/parameters/enabled");
    if !enabled.is_ok_and(|enabled| enabled.starts_with('Y')) {
        return Err(Error::Disabled);
    }
    let loaded = fs::read_to_string(LOADED).map_err(Error::List)?;
    if !is_listed(&loaded, name) {
        if name != DEFAULT {
            return Err(Error::NotFound(name.to_owned()));
        }
        load_default().map_err(Error::LoadDefault)?;
    }
    Ok(name.to_owned())
}

/// Reads the current field, or else the deprecated one. As with containerd, `RuntimeDefault` does not confine a
/// privileged container.
fn wanted(security: &LinuxContainerSecurityContext) -> Result<Wanted<'_>, Error> {
    let (kind, name) = match (&security.apparmor, security.apparmor_profile.as_str()) {
        (Some(profile), _) => (profile.profile_type(), profile.localhost_ref.as_str()),
        (None, "") if !security.privileged => return Ok(Wanted::Implied),
        (None, "" | "unconfined") => (ProfileType::Unconfined, ""),
        (None, "runtime/default") => (ProfileType::RuntimeDefault, ""),
        (None, name) => (ProfileType::Localhost, name),
    };
    match (kind, name.strip_prefix("localhost/").unwrap_or(name)) {
        (ProfileType::Unconfined, _) => Ok(Wanted::None),
        (ProfileType::RuntimeDefault, _) if security.privileged => Ok(Wanted::None),
        (ProfileType::RuntimeDefault, _) => Ok(Wanted::Named(DEFAULT)),
        (ProfileType::Localhost, "") => Err(Error::NoName),
        (ProfileType::Localhost, name) => Ok(Wanted::Named(name)),
    }
}

/// The kernel lists each profile as `name (mode)`.
fn is_listed(loaded: &str, name: &str) -> bool {
    let mut profiles = loaded.lines().filter_map(|line| line.rsplit_once(" ("));
    profiles.any(|(listed, _)| listed == name)
}

fn load_default() -> std::io::Result<()> {
    let mut parser = Command::new("apparmor_parser")
        .args(["--replace", "--skip-cache"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()?;
    if let Some(mut input) = parser.stdin.take() {
        if Path::new(ABI).exists() {
            input.write_all(b"abi <abi/3.0>,\n")?;
        }
        input.write_all(include_bytes!("apparmor/default.profile"))?;
    }
    let output = parser.wait_with_output()?;
    match output.status.success() {
        true => Ok(()),
        false => Err(std::io::Error::other(
            String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        )),
    }
}

#[cfg(test)]
mod tests;
