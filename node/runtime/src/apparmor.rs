//! AppArmor: selects a container's profile, and loads the `RuntimeDefault` profile when it is first needed.

use std::fs;
use std::io::Write as _;
use std::process::{Command, Stdio};

use proto::cri::LinuxContainerSecurityContext;
use proto::cri::security_profile::ProfileType;

/// The name of the profile in `apparmor/default.profile`. A loaded profile is never replaced, so a changed text needs
/// a new name.
const DEFAULT: &str = "pintle-default-1";

const LOADED: &str = "/sys/kernel/security/apparmor/profiles";

/// The name of the loaded profile that confines a container; `None` if it runs unconfined.
///
/// # Errors
///
/// If the container names a profile that cannot be enforced. It never runs without it.
pub(crate) fn profile(security: &LinuxContainerSecurityContext) -> Result<Option<String>, String> {
    let Some(name) = requested(security)? else {
        return Ok(None);
    };
    let enabled = fs::read_to_string("/sys/module/apparmor/parameters/enabled");
    if !enabled.is_ok_and(|enabled| enabled.starts_with('Y')) {
        return Err("apparmor is not supported: it is not enabled on this node".to_owned());
    }
    let loaded =
        fs::read_to_string(LOADED).map_err(|error| format!("failed to read {LOADED}: {error}"))?;
    if !is_listed(&loaded, name) {
        if name != DEFAULT {
            return Err(format!("apparmor profile not found {name}"));
        }
        load_default().map_err(|error| {
            format!("failed to load the default AppArmor profile with apparmor_parser: {error}")
        })?;
    }
    Ok(Some(name.to_owned()))
}

/// Reads the current field, or else the deprecated one. As with containerd, `RuntimeDefault` does not confine a
/// privileged container.
fn requested(security: &LinuxContainerSecurityContext) -> Result<Option<&str>, String> {
    let (kind, name) = match (&security.apparmor, security.apparmor_profile.as_str()) {
        (Some(profile), _) => (profile.profile_type(), profile.localhost_ref.as_str()),
        (None, "" | "unconfined") => (ProfileType::Unconfined, ""),
        (None, "runtime/default") => (ProfileType::RuntimeDefault, ""),
        (None, name) => (ProfileType::Localhost, name),
    };
    match (kind, name.strip_prefix("localhost/").unwrap_or(name)) {
        (ProfileType::Unconfined, _) => Ok(None),
        (ProfileType::RuntimeDefault, _) => Ok((!security.privileged).then_some(DEFAULT)),
        (ProfileType::Localhost, "") => Err("localhost AppArmor profile has no name".to_owned()),
        (ProfileType::Localhost, name) => Ok(Some(name)),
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
