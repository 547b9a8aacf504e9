//! Registry credentials that `docker login` has stored on this machine, in `config.json` or with a credential helper.
//!
//! Files are read at each pull, so a new login needs no restart. Nothing here fails a pull: the image may be public.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use std::{env, fs};

use api::image::Name;
use gocompat::json::{Document, Object, Value};
use proto::cri::AuthConfig;
use tokio::process::Command;

use super::exec;
use super::keyring::{self, Keyring};

/// Tells a credential helper the image, of which Docker's protocol passes only the registry.
pub const IMAGE_VARIABLE: &str = "PINTLE_PULLED_IMAGE";
const CONFIG: &str = "config.json";
/// The older format: the content of `auths` alone.
const LEGACY_CONFIG: &str = ".dockercfg";
/// The name that Docker stores Docker Hub's credentials under.
const HUB_SERVER: &str = "https://index.docker.io/v1/";
const HELPER_TIMEOUT: Duration = Duration::from_secs(15);
/// The most that is read of a file.
const MAX_SIZE: u64 = 1 << 20;
/// The characters of a helper's error message that are shown.
const MAX_MESSAGE: usize = 200;
/// The metadata of a failed pull in which the built-in runtime says whether the registry denied access.
const DENIED_METADATA: &str = "pintle-pull-denied";

/// The locations that are searched for credentials.
#[derive(Clone, Debug)]
pub struct DockerConfig {
    files: Vec<PathBuf>,
    /// The environment of helpers, if it is not the process's.
    helper_environment: Option<BTreeMap<String, String>>,
    helper_timeout: Duration,
}

/// The credentials for an image.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Credentials {
    /// The best match first.
    pub auths: Vec<AuthConfig>,
    /// The first file or helper that failed. It holds no secret.
    pub error: Option<String>,
}

/// Why a file of credentials cannot be read.
#[derive(Debug, thiserror::Error)]
enum FileError {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Json(#[from] gocompat::json::Error),
    #[error(transparent)]
    Entry(#[from] keyring::Error),
}

/// Why a credential helper failed. No variant may contain a secret.
#[derive(Debug, thiserror::Error)]
enum HelperError {
    #[error("its name is a path")]
    NameIsPath,
    #[error("no response within {0:?}")]
    Timeout(Duration),
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("{0}")]
    Failed(String),
    #[error("its output is not a JSON object with Username and Secret")]
    InvalidOutput,
}

impl Credentials {
    /// Adds those entries of an `auths` map that match an image.
    pub(super) fn add(&mut self, image: &str, auths: &Value<'_>) -> Result<(), keyring::Error> {
        let mut keyring = Keyring::new(image);
        let added = keyring.add(auths);
        self.auths.extend(keyring.into_auths());
        match added {
            // `docker login` leaves an empty entry for a login that a helper stores.
            Err(keyring::Error::NoLogin(_)) => Ok(()),
            other => other,
        }
    }
}

impl DockerConfig {
    /// The file that the `docker` command uses: `config.json` in `$DOCKER_CONFIG`, or else in `~/.docker`.
    #[must_use]
    pub fn of_user() -> Self {
        Self::new(
            user_directory()
                .map(|it| it.join(CONFIG))
                .into_iter()
                .collect(),
        )
    }

    /// The files of another user, whose helpers get that user's environment.
    #[must_use]
    pub fn of_other_user(files: Vec<PathBuf>, environment: BTreeMap<String, String>) -> Self {
        Self {
            files,
            helper_environment: Some(environment),
            // The caller is a helper itself, and has to end its own before it is killed.
            helper_timeout: HELPER_TIMEOUT * 4 / 5,
        }
    }

    /// The files that Kubernetes' kubelet reads, in its order.
    pub(crate) fn of_kubelet(root_dir: &Path) -> Self {
        let directories = |home: Option<PathBuf>, root: &str| {
            let all = [
                Some(root_dir.into()),
                Some(".".into()),
                home,
                Some(root.into()),
            ];
            all.into_iter().flatten()
        };
        let current = directories(user_directory(), "/.docker").map(|it| it.join(CONFIG));
        let legacy = directories(variable("HOME"), "/").map(|it| it.join(LEGACY_CONFIG));
        Self::new(current.chain(legacy).collect())
    }

    fn new(files: Vec<PathBuf>) -> Self {
        Self {
            files,
            helper_environment: None,
            helper_timeout: HELPER_TIMEOUT,
        }
    }

    /// The credentials in the first file that has any for an image's registry.
    pub async fn credentials(&self, image: &str) -> Credentials {
        let mut found = Credentials::default();
        for path in &self.files {
            if let Err(error) = self.search(path, image, &mut found).await {
                let error = format!("failed to read {}: {error}", path.display());
                found.error.get_or_insert(error);
            }
            if !found.auths.is_empty() {
                break;
            }
        }
        found
    }

    /// Adds the credentials of one file.
    async fn search(
        &self,
        path: &Path,
        image: &str,
        found: &mut Credentials,
    ) -> Result<(), FileError> {
        let Some(document) = read(path)? else {
            return Ok(());
        };
        if path.ends_with(LEGACY_CONFIG) {
            return Ok(found.add(image, &document.root())?);
        }
        let config = document.root().object()?;
        let host = keyring::normalize_registry(Name::split(image).host);
        if let Some(name) = helper_name(&config, &host) {
            match self.run_helper(&name, &host, image).await {
                Ok(auth) => found.auths.extend(auth),
                Err(error) => {
                    let error =
                        format!("credential helper docker-credential-{name} failed: {error}");
                    found.error.get_or_insert(error);
                }
            }
        }
        Ok(found.add(image, &config.field("auths"))?)
    }

    async fn run_helper(
        &self,
        name: &str,
        host: &str,
        image: &str,
    ) -> Result<Option<AuthConfig>, HelperError> {
        if name.contains('/') {
            return Err(HelperError::NameIsPath);
        }
        let mut command = Command::new(format!("docker-credential-{name}"));
        if let Some(environment) = &self.helper_environment {
            command.env_clear().envs(environment);
        }
        command.env(IMAGE_VARIABLE, image);
        let server = if host == "docker.io" {
            HUB_SERVER
        } else {
            host
        };
        let timeout = self.helper_timeout;
        command.arg("get").stderr(Stdio::null());
        let output = tokio::time::timeout(timeout, exec::run(command, server.as_bytes()))
            .await
            .map_err(|_| HelperError::Timeout(timeout))??;
        if !output.status.success() {
            // The protocol has errors on stdout.
            let message = String::from_utf8_lossy(&output.stdout);
            if message.contains("credentials not found") {
                return Ok(None);
            }
            let line = message.lines().find(|line| !line.contains(['{', '"']));
            let line = line.unwrap_or("it exited with an error");
            return Err(HelperError::Failed(
                line.chars()
                    .filter(|c| !c.is_control())
                    .take(MAX_MESSAGE)
                    .collect(),
            ));
        }
        let (username, secret) =
            helper_login(&output.stdout).map_err(|_| HelperError::InvalidOutput)?;
        let mut auth = AuthConfig::default();
        match username.as_str() {
            _ if secret.is_empty() => return Ok(None),
            "<token>" => auth.identity_token = secret,
            _ => (auth.username, auth.password) = (username, secret),
        }
        Ok(Some(auth))
    }
}

/// Whether a pull failed because the registry rejected the credentials. CRI has no code for that, so an external
/// runtime is judged by its message.
#[must_use]
pub fn is_denied(error: &tonic::Status) -> bool {
    if let Some(denied) = error.metadata().get(DENIED_METADATA) {
        return denied == "true";
    }
    let message = error.message().to_ascii_lowercase();
    let signs = ["denied", "unauthorized", "forbidden", "failed to authorize"];
    signs.iter().any(|sign| message.contains(sign))
}

/// The helper for a registry: its own in `credHelpers`, or else `credsStore`.
fn helper_name(config: &Object<'_>, host: &str) -> Option<String> {
    let helpers = config.field("credHelpers");
    let mut helpers = helpers.entries().into_iter().flatten();
    let own = helpers.find(|(server, _)| keyring::normalize_registry(server) == host);
    let name = own.map_or_else(|| config.field("credsStore"), |(_, name)| name);
    name.string().ok().filter(|name| !name.is_empty())
}

/// The user name and the secret in the output of `docker-credential-<name> get`.
fn helper_login(output: &[u8]) -> Result<(String, String), gocompat::json::Error> {
    let document = Document::parse_first(output)?;
    let login = document.root().object()?;
    Ok((
        login.field("Username").string()?,
        login.field("Secret").string()?,
    ))
}

/// Parses a file; `None` if it is missing, empty or no regular file.
fn read(path: &Path) -> Result<Option<Document>, FileError> {
    if !path.is_file() {
        return Ok(None);
    }
    let mut bytes = Vec::new();
    fs::File::open(path)?
        .take(MAX_SIZE)
        .read_to_end(&mut bytes)?;
    if bytes.trim_ascii().is_empty() {
        return Ok(None);
    }
    Ok(Some(Document::parse(&bytes)?))
}

fn user_directory() -> Option<PathBuf> {
    variable("DOCKER_CONFIG").or_else(|| Some(variable("HOME")?.join(".docker")))
}

fn variable(name: &str) -> Option<PathBuf> {
    env::var_os(name)
        .filter(|value| !value.is_empty())
        .map(PathBuf::from)
}
