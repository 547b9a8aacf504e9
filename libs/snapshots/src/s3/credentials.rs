//! S3 credentials, from a file or the environment. No metadata service is queried, and no error quotes a file.

use std::path::{Path, PathBuf};

use anyhow::Context;
use rusty_s3::Credentials;

/// Loads the credentials of `file`; without one those of the AWS variables, or of `$AWS_SHARED_CREDENTIALS_FILE`.
pub(super) fn load(file: Option<&Path>) -> anyhow::Result<Credentials> {
    if file.is_none()
        && let Some(credentials) = build(|name| variable(&name.to_uppercase()))
    {
        return Ok(credentials);
    }
    let shared = variable("AWS_SHARED_CREDENTIALS_FILE").map(PathBuf::from);
    let path = file.or(shared.as_deref()).context(
        "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or pass --s3-credentials-file",
    )?;
    let shown = path.display();
    let text =
        osutil::fs::read_to_string(path).with_context(|| format!("failed to read {shown}"))?;
    let profile = variable("AWS_PROFILE").unwrap_or_else(|| "default".to_owned());
    parse(&text, &profile).with_context(|| {
        format!(
            "{shown} has no aws_access_key_id and aws_secret_access_key for the profile {profile:?}"
        )
    })
}

/// An environment variable, unless it is empty.
pub(super) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Reads a profile of an AWS credentials file. Lines before the first section count for every profile, and names may be
/// in upper case, so that an environment file works too.
pub(super) fn parse(text: &str, profile: &str) -> Option<Credentials> {
    let (mut is_selected, mut pairs) = (true, Vec::new());
    for line in text.trim_start_matches('\u{feff}').lines().map(str::trim) {
        if let Some(section) = line.strip_prefix('[') {
            is_selected = section.split(']').next().map(str::trim) == Some(profile);
        } else if is_selected {
            pairs.extend(line.split_once('='));
        }
    }
    build(|name| {
        let (_, value) = pairs
            .iter()
            .rfind(|it| it.0.trim().eq_ignore_ascii_case(name))?;
        Some(value.trim().trim_matches(['"', '\'']).to_owned()).filter(|it| !it.is_empty())
    })
}

fn build(get: impl Fn(&str) -> Option<String>) -> Option<Credentials> {
    let (key, secret) = (get("aws_access_key_id")?, get("aws_secret_access_key")?);
    Some(match get("aws_session_token") {
        Some(token) => Credentials::new_with_token(key, secret, token),
        None => Credentials::new(key, secret),
    })
}
