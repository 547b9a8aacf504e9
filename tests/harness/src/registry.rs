//! A read-only OCI image registry on loopback. For pulls, the OCI distribution API is a tree of files, which busybox
//! serves statically:
//!
//! ```text
//! v2/busybox/manifests/1              the image manifest, by tag
//! v2/busybox/manifests/sha256:…       the same by digest
//! v2/busybox/blobs/sha256:…           its configuration and its layer
//! ```

use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::command::{end, line};
use crate::{Error, eventually, free_port, image};

/// How long it may take on a busy machine.
const LIMIT: Duration = Duration::from_secs(30);

/// Makes the files of those that [`image::write`] has left in the folder that it is run in.
const SCRIPT: &str = r#"
busybox=registry/v2/busybox
mkdir -p $busybox/manifests $busybox/blobs
described() {
  digest=sha256:$(sha256sum "$1" | cut -d' ' -f1)
  cp "$1" "$busybox/blobs/$digest"
  printf '{"mediaType": "application/vnd.oci.image.%s", "digest": "%s", "size": %s}' "$2" "$digest" "$(stat -c %s "$1")"
}
config=$(described config.json config.v1+json)
layer=$(described layer.tar layer.v1.tar)
printf '{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": %s, "layers": [%s]}' \
  "$config" "$layer" > $busybox/manifests/1
cp $busybox/manifests/1 "$busybox/manifests/sha256:$(sha256sum $busybox/manifests/1 | cut -d' ' -f1)"
"#;

/// A running registry. It ends when it is dropped.
#[derive(Debug)]
pub struct Registry {
    server: Child,
    port: u16,
    files: PathBuf,
}

impl Drop for Registry {
    fn drop(&mut self) {
        end(&mut self.server);
    }
}

impl Registry {
    /// Serves the image whose archive [`image::write`] has written into that folder as `<address>/busybox:1`.
    ///
    /// # Errors
    /// [`Error::Script`] if there is no such image; [`Error::NotReady`] if nothing listens in time.
    pub fn start(folder: &Path) -> Result<Self, Error> {
        image::run(SCRIPT, folder, &[])?;
        let (port, files) = (free_port()?, folder.join("registry"));
        let mut command = Command::new("/bin/busybox");
        command
            .args(["httpd", "-f", "-p", &format!("127.0.0.1:{port}"), "-h"])
            .arg(&files)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let line = line(&command);
        let server = command.spawn().map_err(Error::io("start", &line))?;
        let registry = Self {
            server,
            port,
            files,
        };
        if eventually(LIMIT, || {
            TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok()
        }) {
            return Ok(registry);
        }
        Err(Error::NotReady {
            command: line,
            limit: LIMIT,
            log: String::new(),
        })
    }

    /// Host and port, as names of images begin with them.
    #[must_use]
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Where the files are: whoever copies `v2/busybox` to another name pushes an image of that name.
    #[must_use]
    pub fn files(&self) -> &Path {
        &self.files
    }
}
