use super::*;

const LOCAL: Options = Options {
    is_portable: false,
    has_image: false,
};

fn check_sbom(file: &Path) {
    let sbom: serde_json::Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    assert_eq!(sbom["metadata"]["component"]["name"], "pintle");
    let components = sbom["components"].as_array().unwrap();
    let named = |name: &str| components.iter().find(|it| it["name"] == name);
    let sled = named("sled").unwrap();
    assert_eq!(sled["purl"], "pkg:cargo/sled@0.34.7");
    assert_eq!(sled["licenses"][0]["expression"], "MIT OR Apache-2.0");
    assert!(named("serde_derive").is_none());

    let store = named("store").unwrap();
    assert!(store["purl"].is_null());
    let dependencies = sbom["dependencies"].as_array().unwrap();
    let entry = dependencies.iter().find(|it| it["ref"] == store["bom-ref"]);
    let used = entry.unwrap()["dependsOn"].as_array().unwrap();
    assert!(used.contains(&sled["bom-ref"]));
}

#[test]
fn a_binary_of_this_distribution_is_refused_and_nothing_is_left() {
    let directory = tempfile::tempdir().unwrap();
    let options = Options {
        is_portable: true,
        ..LOCAL
    };
    let written = write(
        &crate::workspace(),
        &["/bin/echo".into()],
        directory.path(),
        options,
    );
    let error = written.unwrap_err().to_string();
    assert!(error.starts_with("/bin/echo needs glibc 2."), "{error}");
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
fn a_portable_binary_needs_only_an_old_glibc_and_loads_with_any_page_size() {
    let report = "Machine: AArch64
        LOAD 0x000000 0x0000000000200000 0x0000000000200000 0x01 0x01 R E 0x10000
        0x01 (NEEDED) Shared library: [libc.so.6]
        0x10: Name: GLIBC_2.2.5  Flags: none  Version: 3
        0x20: Name: GLIBC_2.17  Flags: none  Version: 2";
    let check = |report: &str| Binary::parse(Path::new("it"), report)?.check_portable();
    check(report).unwrap();
    for (from, to, problem) in [
        ("2.17", "2.18", "needs glibc 2.18, not 2.17"),
        ("0x10000", "0x1000", "pages of more than 4096 bytes"),
        ("libc.so.6", "libz.so.1", "needs libz.so.1"),
        ("(NEEDED)", "(RUNPATH)", "directory of the build machine"),
        ("AArch64", "RISC-V", "is for RISC-V"),
    ] {
        let error = check(&report.replace(from, to)).unwrap_err().to_string();
        assert!(error.contains(problem), "{error}");
    }
}

mod long {
    use super::*;

    #[test]
    fn both_packages_hold_the_binary_and_licences_and_match_their_checksums() {
        let directory = tempfile::tempdir().unwrap();
        let out = directory.path().join("with space");
        // The second run replaces the first one's files.
        for _ in 0..2 {
            write(&crate::workspace(), &["/bin/echo".into()], &out, LOCAL).unwrap();
        }
        let script = "sha256sum --quiet --check SHA256SUMS
        tar -xzf pintle-*.tar.gz && pintle-*/pintle tarball && test -f pintle-*/NOTICE
        dpkg-deb --extract pintle_*.deb root && root/usr/bin/pintle deb
        dpkg-deb --field pintle_*.deb Package Depends";
        let printed =
            run_quietly(Command::new("sh").args(["-ec", script]).current_dir(&out)).unwrap();
        let expected = "tarball\ndeb\nPackage: pintle\nDepends: libc6 (>= 2.";
        assert!(printed.starts_with(expected), "{printed}");

        let licenses =
            fs::read_to_string(out.join("root/usr/share/doc/pintle").join(LICENSES)).unwrap();
        // A linked crate, the author of the C code in another, and a crate that only runs during the build.
        let found =
            ["\ntokio 1.", "Jason Evans", "\nserde_derive "].map(|it| licenses.contains(it));
        assert_eq!(found, [true, true, false]);
        check_sbom(&out.join("root/usr/share/doc/pintle").join(SBOM));
    }
}
