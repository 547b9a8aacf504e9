//! The store's Debian package.
//!
//! Its unit, user, settings and data directory all differ from those of Debian's etcd: that package leaves its own
//! behind when it is removed, and deletes its user and `/var/lib/etcd` when it is purged. It shares no file with the
//! package `pintle`, so both can be installed.

use std::fs;
use std::path::Path;

use super::{NAME, install, write_file};
use crate::package::{Contents, VERSION, archives};

const UNIT: &str = include_str!("../../../../store/etcdcmd/pintle-etcd.service");
/// Paths, modes and contents.
const FILES: [(&str, &str, &str); 6] = [
    ("DEBIAN/conffiles", "644", "/etc/default/pintle-etcd\n"),
    ("DEBIAN/postinst", "755", include_str!("postinst.sh")),
    ("DEBIAN/prerm", "755", include_str!("prerm.sh")),
    ("DEBIAN/postrm", "755", include_str!("postrm.sh")),
    (
        "etc/default/pintle-etcd",
        "600",
        include_str!("default.env"),
    ),
    ("lib/systemd/system/pintle-etcd.service", "644", UNIT),
];

/// Writes the .deb into `staging`, and returns its name.
pub(super) fn write(contents: &Contents, staging: &Path) -> anyhow::Result<String> {
    let binary = &contents.binary;
    let architecture = binary.architecture.debian_name();
    let root = staging.join(format!("store-deb-{architecture}"));
    install(
        contents,
        &root.join("usr/bin"),
        &root.join("usr/share/doc").join(NAME),
    )?;
    for (path, mode, text) in FILES {
        write_file(&root.join(path), mode, text)?;
    }
    let kibibytes = fs::metadata(&binary.path)?.len().div_ceil(1024);
    let mut depends = binary.debian_dependencies()?;
    depends.push("passwd".into());
    let depends = depends.join(", ");
    let control = format!(
        "Package: {NAME}
Version: {VERSION}
Architecture: {architecture}
Maintainer: The Pintle project
Installed-Size: {kibibytes}
Depends: {depends}
Recommends: ca-certificates
Conflicts: etcd, etcd-client, etcd-server
Provides: etcd-client
Section: database
Priority: optional
Description: etcd-compatible key-value store
 Pintle's etcd, etcdctl and etcdutl, and a systemd service for one member.
"
    );
    write_file(&root.join("DEBIAN/control"), "644", &control)?;
    let name = format!("{NAME}_{VERSION}_{architecture}.deb");
    archives::build_deb(&root, &staging.join(&name))?;
    Ok(name)
}
