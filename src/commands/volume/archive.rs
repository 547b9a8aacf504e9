//! Archives of a volume's files, through GNU tar: with numeric owners, modes, times, links, holes, ACLs and extended
//! attributes.
//!
//! tar accepts an archive that is cut off between two files, so the end is checked here. Exports are compressed because
//! gzip's trailer, which is written only after tar has succeeded, has a checksum.

#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::mem::ManuallyDrop;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, ensure};
use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
/// A tar archive ends with at least this many zero bytes.
const END_MARKER: usize = 1024;
/// What tar prints with `--block-number` if it finds the end marker in place of a header. The zeros may also be a file's.
const END_REPORT: &str = "** Block of NULs **";
/// How much of an archive is searched for the manifest of a snapshot.
const HEAD_SIZE: u64 = 64 << 10;
const BUFFER_SIZE: usize = 256 << 10;

/// Writes the files of `directory` to `out`. If it `is_live`, files may change meanwhile.
pub(super) fn create(directory: &Path, out: &mut dyn Write, is_live: bool) -> anyhow::Result<()> {
    let size = kubelet::volume::disk_usage(directory).ok();
    let progress = progress("Exporting", size.map(i64::unsigned_abs));
    let mut command = tar(directory);
    command.args(["--create", "--format=posix", "--sparse", "."]);
    let mut child = spawn(command.stdin(Stdio::null()).stdout(Stdio::piped()))?;
    let stdout = child.stdout.take().context("tar has no output")?;
    // Dropping it would write the trailer.
    let mut encoder = ManuallyDrop::new(GzEncoder::new(out, Compression::fast()));
    let mut input = BufReader::with_capacity(BUFFER_SIZE, progress.wrap_read(stdout));
    let copied = io::copy(&mut input, &mut *encoder);
    drop(input);
    let status = child.wait().context("failed to wait for tar")?;
    copied.context("failed to write the archive")?;
    // 1 means that files have changed.
    ensure!(
        status.success() || (is_live && status.code() == Some(1)),
        "tar failed with {status}"
    );
    let finished = ManuallyDrop::into_inner(encoder).finish();
    finished
        .and_then(Write::flush)
        .context("failed to write the archive")
}

/// Unpacks an archive of `length` bytes into an empty directory, durably. It stops at the reserve of `disk`.
pub(super) fn extract(
    input: impl Read,
    length: Option<u64>,
    directory: &Path,
    disk: &File,
) -> anyhow::Result<()> {
    let progress = progress("Importing", length);
    let (mut input, mut magic) = (progress.wrap_read(input), [0; 2]);
    input
        .read_exact(&mut magic)
        .context("failed to read the archive")?;
    let input = magic.as_slice().chain(input);
    let mut input: Box<dyn Read> = match magic == GZIP_MAGIC {
        true => Box::new(MultiGzDecoder::new(input)),
        false => Box::new(input),
    };
    let mut head = Vec::new();
    let read = input.by_ref().take(HEAD_SIZE).read_to_end(&mut head);
    read.context("failed to read the archive")?;
    ensure!(
        !is_snapshot(&head),
        "the file is a snapshot of a cluster, which has its keys but no volume: see `pintle snapshot restore`"
    );
    let mut command = tar(directory);
    command.args(["--extract", "--same-owner", "--same-permissions"]);
    // Unlike LC_ALL, this changes the messages but not the encoding of names.
    command.arg("--block-number").env("LANGUAGE", "C");
    let mut child = spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()))?;
    let fed = feed(&mut head.as_slice().chain(input), &mut child, disk);
    let output = child.wait_with_output();
    let output = output.context("failed to wait for tar")?;
    let ends_with_zeros = fed.context("failed to unpack the archive")?;
    ensure!(output.status.success(), "tar failed with {}", output.status);
    let has_end_marker = String::from_utf8_lossy(&output.stdout).contains(END_REPORT);
    ensure!(
        ends_with_zeros && has_end_marker,
        "the archive is incomplete"
    );
    let synced = File::open(directory).and_then(|it| Ok(rustix::fs::syncfs(it)?));
    synced.context("failed to write the files to the disk")
}

/// Copies all of `input` to tar, unless that fails. Returns whether it ended as an archive does.
fn feed(input: &mut dyn Read, tar: &mut Child, disk: &File) -> io::Result<bool> {
    let (mut buffer, mut zeros) = (vec![0; BUFFER_SIZE], 0);
    loop {
        let length = match input.read(&mut buffer) {
            Ok(0) => return Ok(zeros >= END_MARKER),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            read => read?,
        };
        osutil::disk::check_reserve(disk)?;
        let piece = &buffer[..length];
        zeros = match piece.iter().rev().position(|byte| *byte != 0) {
            Some(trailing) => trailing,
            None => zeros.saturating_add(length),
        };
        // tar may exit at the end marker; the checksum comes after the padding.
        let is_closed = tar
            .stdin
            .as_mut()
            .is_some_and(|it| it.write_all(piece).is_err());
        if is_closed && !tar.wait()?.success() {
            return Ok(false);
        }
    }
}

/// Whether the uncompressed start of a file is that of a cluster's snapshot, plain or encrypted.
fn is_snapshot(head: &[u8]) -> bool {
    let text = String::from_utf8_lossy(head);
    if text.starts_with("age-encryption.org/") {
        return text.contains("-> pintle-snapshot");
    }
    text.starts_with("manifest.json\0")
        && text.contains("\"store.db\"")
        && text.contains("\"pki/ca.key\"")
}

fn tar(directory: &Path) -> Command {
    let mut command = Command::new("tar");
    command.env_remove("TAR_OPTIONS").current_dir(directory);
    command.args([
        "--file=-",
        "--numeric-owner",
        "--xattrs",
        "--xattrs-include=*",
    ]);
    command
}

fn spawn(tar: &mut Command) -> anyhow::Result<Child> {
    tar.spawn().context("failed to run tar: install GNU tar")
}

/// Drawn on stderr if that is a terminal.
fn progress(message: &'static str, total: Option<u64>) -> ProgressBar {
    let template = match total {
        Some(_) => "{msg} {bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta}",
        None => "{spinner} {msg} {bytes} {bytes_per_sec}",
    };
    let style = ProgressStyle::with_template(template).expect("the template is valid");
    let bar = total.map_or_else(ProgressBar::no_length, ProgressBar::new);
    bar.with_style(style)
        .with_message(message)
        .with_finish(ProgressFinish::AndClear)
}
