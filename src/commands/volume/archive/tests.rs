#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::fs;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};

use super::*;

fn archive_of(script: &str) -> Vec<u8> {
    let (source, mut archive) = (tempfile::tempdir().unwrap(), Vec::new());
    let mut shell = Command::new("sh");
    let status = shell.args(["-ec", script]).current_dir(&source).status();
    assert!(status.unwrap().success());
    create(source.path(), &mut archive, false).unwrap();
    archive
}

#[test]
fn an_archive_keeps_owners_modes_links_and_holes() {
    if !harness::is_root() {
        return;
    }
    let archive = archive_of(
        "echo rows > table; chown 70:71 table; chmod 2640 table; touch -d @1000 table; ln table same
         ln -s /nowhere link; mkfifo pipe; truncate -s 1G holes; chown 70 .; chmod 700 .",
    );
    let target = tempfile::tempdir().unwrap();
    import_into(&archive, target.path()).unwrap();
    let found = |name: &str| target.path().join(name).symlink_metadata().unwrap();
    let table = found("table");
    assert_eq!(fs::read(target.path().join("same")).unwrap(), b"rows\n");
    assert_eq!(
        (table.uid(), table.gid(), table.mode(), table.mtime()),
        (70, 71, 0o102640, 1000)
    );
    assert_eq!(found("same").ino(), table.ino());
    assert!(found("link").is_symlink() && found("pipe").file_type().is_fifo());
    assert_eq!(
        (found("holes").len(), found("holes").blocks()),
        (1 << 30, 0)
    );
    assert_eq!((found(".").uid(), found(".").mode() & 0o777), (70, 0o700));
}

fn import_into(archive: &[u8], directory: &Path) -> anyhow::Result<()> {
    extract(archive, None, directory, &File::open(directory)?)
}

#[test]
fn an_archive_that_is_cut_off_or_corrupt_is_refused() {
    let compressed = archive_of("printf %0512d 1 > a; printf %0512d 2 > b");
    let mut plain = Vec::new();
    MultiGzDecoder::new(compressed.as_slice())
        .read_to_end(&mut plain)
        .unwrap();
    let import = |archive: &[u8]| import_into(archive, tempfile::tempdir().unwrap().path());
    import(&plain).unwrap();

    let content = format!("{:0512}", 1);
    let block = plain.chunks(512).position(|it| it == content.as_bytes());
    let first_file = &plain[..(block.unwrap() + 1) * 512];
    let mut corrupt = compressed.clone();
    corrupt[compressed.len() - 5] ^= 1;
    let without_trailer = &compressed[..compressed.len() - 8];
    for bad in [first_file, &corrupt, without_trailer, b"text", b""] {
        import(bad).unwrap_err();
    }
}

#[test]
fn zeros_at_the_end_of_a_file_are_no_end_marker() {
    let mut builder = tar::Builder::new(Vec::new());
    let mut header = tar::Header::new_gnu();
    header.set_size(4096);
    header.set_mode(0o600);
    header.set_uid(rustix::process::geteuid().as_raw().into());
    header.set_gid(rustix::process::getegid().as_raw().into());
    header.set_mtime(1000);
    builder
        .append_data(&mut header, "zeros", &[0; 4096][..])
        .unwrap();
    let cut = builder.get_ref().clone();
    let import = |archive: &[u8]| import_into(archive, tempfile::tempdir().unwrap().path());
    import(&builder.into_inner().unwrap()).unwrap();
    assert_eq!(
        import(&cut).unwrap_err().to_string(),
        "the archive is incomplete"
    );
}
