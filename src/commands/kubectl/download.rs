//! The kubectl of the served version, for a machine that has none.

use std::fs::{self, Permissions};
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, io};

use anyhow::{Context as _, ensure};
use api::version::GIT_VERSION;
use sha2::{Digest as _, Sha256};
use url::Url;

use crate::operations::admin::block_on;

/// kubectl has about 60 MiB.
const PROGRAM_BYTES_MAX: usize = 256 << 20;
const CHECKSUM_BYTES_MAX: usize = 1 << 10;
/// For a connection, and for each read.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The program in the user's cache, which is downloaded if it is not there.
pub(super) fn cached(mirror: &Url) -> anyhow::Result<PathBuf> {
    let path = cache_home()?
        .join("pintle")
        .join(GIT_VERSION)
        .join("kubectl");
    if path.is_file() {
        return Ok(path);
    }
    let base = mirror.as_str().trim_end_matches('/');
    let url = format!(
        "{base}/{GIT_VERSION}/bin/linux/{}/kubectl",
        gocompat::runtime::arch()
    );
    let host = mirror.host_str().unwrap_or_default();
    writeln!(
        io::stderr(),
        "kubectl is not on PATH, so Pintle downloads {GIT_VERSION} from {host} to {}.",
        path.display()
    )?;
    block_on(install(&url, &path)).context(
        "failed to get kubectl: install it as https://kubernetes.io/docs/tasks/tools/ says, or name a mirror in \
         PINTLE_KUBECTL_MIRROR",
    )?;
    Ok(path)
}

/// Under sudo, `HOME` may still be the user's, who could not remove root's files.
fn cache_home() -> anyhow::Result<PathBuf> {
    if crate::host::shell::is_under_sudo() {
        return Ok("/var/cache".into());
    }
    let configured = env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let directory = configured
        .filter(|it| it.is_absolute())
        .or_else(|| Some(env::home_dir()?.join(".cache")));
    directory.context("failed to find a directory for kubectl: set XDG_CACHE_HOME")
}

/// The file appears whole or not at all, so several commands may do this at once.
async fn install(url: &str, path: &Path) -> anyhow::Result<()> {
    let tls = tls::HttpsOptions::default().client_config()?;
    let builder = reqwest::Client::builder().tls_backend_preconfigured(tls);
    let http = builder
        .connect_timeout(TIMEOUT)
        .read_timeout(TIMEOUT)
        .build()?;
    let listed = get(&http, &format!("{url}.sha256"), CHECKSUM_BYTES_MAX).await?;
    let listed = String::from_utf8_lossy(&listed);
    let program = get(&http, url, PROGRAM_BYTES_MAX).await?;
    let found = format!("{:x}", Sha256::digest(&program));
    let expected = listed.split_whitespace().next().unwrap_or_default();
    ensure!(
        expected.eq_ignore_ascii_case(&found),
        "the download does not have its published checksum"
    );
    write(path, &program).with_context(|| format!("failed to write {}", path.display()))
}

async fn get(http: &reqwest::Client, url: &str, limit: usize) -> anyhow::Result<Vec<u8>> {
    let mut response = http.get(url).send().await?.error_for_status()?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        ensure!(
            body.len() <= limit,
            "a download has more than {limit} bytes"
        );
    }
    Ok(body)
}

fn write(path: &Path, program: &[u8]) -> io::Result<()> {
    let directory = osutil::fs::parent(path);
    fs::create_dir_all(directory)?;
    let mut file = tempfile::NamedTempFile::new_in(directory)?;
    file.write_all(program)?;
    file.as_file()
        .set_permissions(Permissions::from_mode(0o755))?;
    file.as_file().sync_all()?;
    // A program that is open for writing cannot be executed, so it is closed before it gets its name.
    Ok(file.into_temp_path().persist(path)?)
}
