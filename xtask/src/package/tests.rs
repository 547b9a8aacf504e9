use super::*;

#[test]
fn both_packages_hold_the_binary_and_match_their_checksums() {
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("with space");
    // The second run replaces the first one's files.
    for _ in 0..2 {
        write(&crate::workspace(), Path::new("/bin/echo"), &out).unwrap();
    }
    let script = "sha256sum --quiet --check SHA256SUMS
        tar -xzf pintle-*.tar.gz && pintle-*/pintle tarball && test -f pintle-*/NOTICE
        dpkg-deb --extract pintle_*.deb root && root/usr/bin/pintle deb
        dpkg-deb --field pintle_*.deb Package Depends";
    let printed = run_quietly(Command::new("sh").args(["-ec", script]).current_dir(&out)).unwrap();
    let expected = "tarball\ndeb\nPackage: pintle\nDepends: libc6 (>= ";
    assert!(printed.starts_with(expected), "{printed}");
}
