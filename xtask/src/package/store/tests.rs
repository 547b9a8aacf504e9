use super::*;
use crate::package::{Product, write_products};

/// Packages `echo` as both products, and runs a script beside the packages.
fn with_packages(script: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("with space");
    let binaries = [Product::Pintle, Product::Store].map(|it| (it, "/bin/echo".into()));
    let options = Options {
        is_portable: false,
        has_image: false,
    };
    write_products(&crate::workspace(), &binaries, &out, options).unwrap();
    fs::copy(
        crate::workspace().join("install.sh"),
        out.join("install.sh"),
    )
    .unwrap();
    run_quietly(Command::new("sh").args(["-exc", script]).current_dir(out)).unwrap()
}

#[test]
fn the_example_runs_the_image_of_this_version() {
    let example = fs::read_to_string(crate::workspace().join("docs/examples/etcd.yaml")).unwrap();
    assert!(example.contains(&format!("image: localhost/{NAME}:{VERSION}\n")));
}

mod long {
    use super::*;

    #[test]
    fn the_tarballs_have_independent_programs_and_their_own_sboms_and_can_be_installed() {
        let script = r#"sha256sum --check SHA256SUMS | wc -l
        tar -xzf pintle-etcd-*.tar.gz
        stat -c %h pintle-etcd-*/etcd
        for name in etcd etcdctl etcdutl; do mv pintle-etcd-*/$name .; ./$name $name; rm $name; done

        for tarball in pintle-etcd-*.tar.gz pintle-[0-9]*.tar.gz; do
          tar -xzOf $tarball --wildcards '*/sbom.cdx.json' | grep -oE '"(kubelet|raft)"' | xargs
        done

        sh install.sh --store --dir bin file:///proc/self/cwd >&2
        sh install.sh --dir bin file:///proc/self/cwd >&2
        ls -A bin | xargs"#;
        let programs = "4\n3\netcd\netcdctl\netcdutl\n";
        let crates = "raft\nkubelet raft\n";
        let installed = "etcd etcdctl etcdutl pintle\n";
        assert_eq!(
            with_packages(script),
            [programs, crates, installed].concat()
        );
    }

    #[test]
    fn the_deb_excludes_debians_etcd_and_never_removes_data() {
        assert_eq!(
            with_packages(include_str!("lifecycle.sh")),
            "700\nETCD_NAME=edited\nours\ntheirs\n"
        );
    }
}
