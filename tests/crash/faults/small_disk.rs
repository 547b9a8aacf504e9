//! A disk that can be filled.
//!
//! The data directory is a small tmpfs in a private mount namespace. An idle process holds the namespace, so nothing is
//! left when the test ends:
//!
//! ```text
//! test ──/proc/<holder>/root/...──▶ namespace of the holder: <dir>/data is a tmpfs
//! server (entered by nsenter) ─────▶ the same
//! ```

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

/// Space for the WAL segments, a checkpoint of the same size, and a margin.
const DISK_MIB: u64 = 400;

/// A small file system.
pub(super) struct SmallDisk {
    pub(super) dir: TempDir,
    holder: Child,
    is_root: bool,
}

impl SmallDisk {
    pub(super) fn mount() -> SmallDisk {
        SmallDisk::of_size(DISK_MIB)
    }

    /// A size of zero is no limit.
    pub(super) fn of_size(mib: u64) -> SmallDisk {
        let dir = TempDir::with_prefix("pintle-full-").unwrap();
        let data = dir.path().join("data");
        fs::create_dir(&data).unwrap();
        let is_root = std::os::unix::fs::MetadataExt::uid(&fs::metadata(&data).unwrap()) == 0;
        let mut command = Command::new(harness::tool("unshare", "install util-linux").unwrap());
        if !is_root {
            command.args(["--user", "--map-root-user"]);
        }
        let script = "mount -t tmpfs -o size=$1m,mode=700 tmpfs \"$0\" && echo mounted && exec cat";
        let mut holder = command
            .args(["--mount", "sh", "-c", script])
            .arg(&data)
            .arg(mib.to_string())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut line = String::new();
        let mut output = BufReader::new(holder.stdout.take().unwrap());
        output.read_line(&mut line).unwrap();
        assert_eq!(line, "mounted\n", "a small file system cannot be mounted");
        SmallDisk {
            dir,
            holder,
            is_root,
        }
    }

    /// A script that runs our server with a view of the small disk.
    pub(super) fn server(&self) -> PathBuf {
        let script = self.dir.path().join("etcd");
        let user = if self.is_root {
            ""
        } else {
            "--user --preserve-credentials"
        };
        let binary = harness::binary("etcd").unwrap();
        let text = format!(
            "#!/bin/sh\nexec nsenter --target={} --mount {user} -- {} \"$@\"\n",
            self.holder.id(),
            binary.display()
        );
        fs::write(&script, text).unwrap();
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
        script
    }

    /// The directory as this process can reach it.
    pub(super) fn data(&self) -> PathBuf {
        let inside = self.dir.path().join("data");
        let inside = inside.strip_prefix("/").unwrap();
        Path::new(&format!("/proc/{}/root", self.holder.id())).join(inside)
    }

    /// Uses up all free space.
    pub(super) fn fill(&self) {
        let filler = self.data().join("filler");
        let mut file = fs::File::options()
            .create(true)
            .append(true)
            .open(filler)
            .unwrap();
        let block = vec![1; 64 * 1024];
        while file.write_all(&block).is_ok() {}
        while file.write_all(&[1]).is_ok() {}
    }

    /// Frees this many bytes.
    pub(super) fn free(&self, bytes: u64) {
        let file = fs::File::options()
            .write(true)
            .open(self.data().join("filler"))
            .unwrap();
        let size = file.metadata().unwrap().len();
        file.set_len(size - bytes).unwrap();
    }

    pub(super) fn free_all(&self) {
        fs::remove_file(self.data().join("filler")).unwrap();
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Its exit removes the namespace and the mount.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}
