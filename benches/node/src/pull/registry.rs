//! A generated image in the shape of a language's toolchain, and busybox's web server as its registry.
//!
//! Most files are small and hold text, while most bytes are machine code in a few large ones. Contents are cut from real
//! files, so that they compress as usual.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use anyhow::Context as _;
use harness::{DEADLINE, Process, succeed};
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use serde_json::{Value, json};
use tar::{EntryType, Header};

use crate::progress;

/// The layers above busybox, in thousandths of the image.
const LAYERS: [usize; 7] = [110, 45, 165, 520, 1, 150, 9];
const FILES_PER_DIRECTORY: usize = 9;
const TEXT: &str = "/var/lib/dpkg/status";
const MACHINE_CODE: &str = "/usr/bin/containerd";
const OCI: &str = "application/vnd.oci.image";
/// The web server derives the media type from the suffix.
const TAG: &str = "1.manifest";

pub(super) struct Registry {
    server: Process,
    pub(super) image: String,
    /// The number of regular files below `/opt`.
    pub(super) files: usize,
}

struct Generator {
    random: StdRng,
    text: Vec<u8>,
    machine_code: Vec<u8>,
    files: usize,
}

impl Registry {
    pub(super) fn start(directory: &Path, megabytes: usize) -> anyhow::Result<Self> {
        let files = write_image(directory, megabytes)?;
        let config = directory.join("httpd.conf");
        fs::write(&config, format!(".manifest:{OCI}.manifest.v1+json\n"))?;
        let address = format!("127.0.0.1:{}", harness::free_port()?);
        let mut command = Command::new(harness::peers::busybox());
        command
            .args(["httpd", "-f", "-p", &address, "-c"])
            .arg(config);
        let server = Process::start(command.current_dir(directory), directory.join("httpd.log"));
        harness::wait_for_ok("the registry", || TcpStream::connect(&address));
        Ok(Self {
            server,
            image: format!("{address}/large:{TAG}"),
            files,
        })
    }

    pub(super) fn pid(&self) -> anyhow::Result<u32> {
        self.server.pid().context("the registry is not running")
    }
}

impl Generator {
    fn write_layer(&mut self, path: &Path, mut remaining: usize) -> io::Result<()> {
        let mut archive = tar::Builder::new(BufWriter::new(File::create(path)?));
        let mut add = |path: &str, kind, content: &[u8]| {
            let mut header = Header::new_gnu();
            header.set_entry_type(kind);
            header.set_mode(0o755);
            header.set_size(content.len() as u64);
            archive.append_data(&mut header, path, content)
        };
        for parent in ["opt", "opt/lib", "opt/lib/packages"] {
            add(parent, EntryType::Directory, &[])?;
        }
        while remaining > 0 {
            let directory = format!("opt/lib/packages/{}", self.files);
            add(&directory, EntryType::Directory, &[])?;
            for name in 0..FILES_PER_DIRECTORY {
                let content = self.content(remaining);
                add(&format!("{directory}/{name}"), EntryType::Regular, content)?;
                remaining -= content.len();
            }
            self.files += FILES_PER_DIRECTORY;
        }
        archive.into_inner()?.flush()
    }

    fn content(&mut self, limit: usize) -> &[u8] {
        let (source, largest) = match self.random.random_range(0..1000) {
            0..650 => (&self.text, 4_000),
            650..950 => (&self.text, 30_000),
            950..997 => (&self.machine_code, 400_000),
            _ => (&self.machine_code, 12_000_000),
        };
        let size = self.random.random_range(0..largest.min(source.len()));
        let start = self.random.random_range(0..source.len() - size);
        &source[start..start + size.min(limit)]
    }
}

/// Writes the files of the registry's API, and returns the number of generated files in the image.
fn write_image(directory: &Path, megabytes: usize) -> anyhow::Result<usize> {
    let blobs = directory.join("v2/large/blobs");
    let manifests = directory.join("v2/large/manifests");
    fs::create_dir_all(&blobs)?;
    fs::create_dir_all(&manifests)?;
    let read = |path: &str| fs::read(path).with_context(|| format!("failed to read {path}"));
    let mut generator = Generator {
        random: StdRng::seed_from_u64(0),
        text: read(TEXT)?,
        machine_code: read(MACHINE_CODE)?,
        files: 0,
    };
    harness::image::write(directory, "base")?;
    let mut archives = vec![directory.join("layer.tar")];
    for (index, share) in LAYERS.into_iter().enumerate() {
        let archive = directory.join(format!("{index}.tar"));
        generator.write_layer(&archive, megabytes * share * 1000)?;
        archives.push(archive);
    }
    let mut diff_ids = Vec::new();
    let mut layers = Vec::new();
    for archive in archives {
        diff_ids.push(digest(&archive));
        succeed(Command::new("gzip").arg(&archive), DEADLINE);
        layers.push(publish(
            &archive.with_extension("tar.gz"),
            &blobs,
            "layer.v1.tar+gzip",
        )?);
    }
    let config = json!({
        "os": "linux",
        "architecture": if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" },
        "config": {"Cmd": ["/bin/sleep", "3600"]},
        "rootfs": {"type": "layers", "diff_ids": diff_ids},
    });
    let path = directory.join("config.json");
    fs::write(&path, config.to_string())?;
    let config = publish(&path, &blobs, "config.v1+json")?;
    let manifest = json!({"schemaVersion": 2, "config": config, "layers": layers});
    fs::write(manifests.join(TAG), manifest.to_string())?;
    publish(&manifests.join(TAG), &manifests, "manifest.v1+json")?;
    let packed: u64 = layers.iter().filter_map(|it| it["size"].as_u64()).sum();
    progress(&format!(
        "{} files, {} MB compressed",
        generator.files,
        packed / 1_000_000
    ))?;
    Ok(generator.files)
}

/// Links a file into a directory under its digest, and returns its descriptor.
fn publish(file: &Path, directory: &Path, kind: &str) -> io::Result<Value> {
    let digest = digest(file);
    fs::hard_link(file, directory.join(&digest))?;
    Ok(
        json!({"mediaType": format!("{OCI}.{kind}"), "digest": digest, "size": file.metadata()?.len()}),
    )
}

fn digest(file: &Path) -> String {
    let line = succeed(Command::new("sha256sum").arg(file), DEADLINE);
    format!("sha256:{line:.64}")
}
