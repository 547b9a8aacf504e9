//! A read-only OCI image registry. For pulls, the OCI distribution API is a tree of files, which busybox
//! serves statically:
//!
//! ```text
//! v2/busybox/manifests/1              the image manifest, by tag
//! v2/busybox/manifests/sha256:…       the same by digest
//! v2/busybox/blobs/sha256:…           its configuration and its layer
//! ```

use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::command::{end, line};
use crate::{Error, eventually, free_port, image};

/// A timeout that allows for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Builds the registry layout from the files that [`image::write`] left in the working directory. Its arguments are
/// the repository and the tag.
const SCRIPT: &str = r#"
repository=registry/v2/$1
mkdir -p $repository/manifests $repository/blobs
described() {
  digest=sha256:$(sha256sum "$1" | cut -d' ' -f1)
  cp "$1" "$repository/blobs/$digest"
  printf '{"mediaType": "application/vnd.oci.image.%s", "digest": "%s", "size": %s}' "$2" "$digest" "$(stat -c %s "$1")"
}
config=$(described config.json config.v1+json)
layer=$(described layer.tar layer.v1.tar)
printf '{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": %s, "layers": [%s]}' \
  "$config" "$layer" > $repository/manifests/$2
cp $repository/manifests/$2 "$repository/manifests/sha256:$(sha256sum $repository/manifests/$2 | cut -d' ' -f1)"
"#;

/// A running registry. It ends when it is dropped.
#[derive(Debug)]
pub struct Registry {
    server: Child,
    address: SocketAddr,
    files: PathBuf,
}

impl Drop for Registry {
    fn drop(&mut self) {
        end(&mut self.server);
    }
}

impl Registry {
    /// Serves the image that [`image::write`] wrote into `dir` as `<address>/busybox:1`.
    ///
    /// # Errors
    /// [`Error::Script`] if there is no such image; [`Error::NotReady`] if nothing listens in time.
    pub fn start(dir: &Path) -> Result<Self, Error> {
        image::run(SCRIPT, dir, &["busybox", "1"])?;
        Self::serve(&dir.join("registry"), Ipv4Addr::LOCALHOST)
    }

    /// Serves a directory in the registry's layout, at an address of the test's own network.
    ///
    /// # Errors
    /// [`Error::NotReady`] if nothing listens in time.
    pub fn serve(files: &Path, ip: Ipv4Addr) -> Result<Self, Error> {
        let address = SocketAddr::from((ip, free_port()?));
        let mut command = Command::new(crate::peers::busybox());
        command
            .args(["httpd", "-f", "-p", &address.to_string(), "-h"])
            .arg(files)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let line = line(&command);
        let server = command.spawn().map_err(Error::io("start", &line))?;
        let registry = Self {
            server,
            address,
            files: files.to_owned(),
        };
        if eventually(TIMEOUT, || TcpStream::connect(address).is_ok()) {
            return Ok(registry);
        }
        Err(Error::NotReady {
            command: line,
            limit: TIMEOUT,
            log: String::new(),
        })
    }

    /// Also serves the image that was last written into the registry's `dir`, under this name.
    ///
    /// # Errors
    /// [`Error::Script`] if there is no such image.
    pub fn publish(&self, repository: &str, tag: &str) -> Result<(), Error> {
        image::run(SCRIPT, &self.files.join(".."), &[repository, tag])
    }

    /// The `host:port` prefix of image names.
    #[must_use]
    pub fn address(&self) -> String {
        self.address.to_string()
    }

    /// The served directory. Copying `v2/busybox` to another name publishes an image of that name.
    #[must_use]
    pub fn files(&self) -> &Path {
        &self.files
    }
}
