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
fn each_program_of_the_tarball_works_without_the_others() {
    let script = "sha256sum --check SHA256SUMS | wc -l
        tar -xzf pintle-etcd-*.tar.gz
        stat -c %h pintle-etcd-*/etcd
        for name in etcd etcdctl etcdutl; do mv pintle-etcd-*/$name .; ./$name $name; rm $name; done";
    assert_eq!(with_packages(script), "4\n3\netcd\netcdctl\netcdutl\n");
}

#[test]
fn each_tarball_has_its_own_sbom_and_is_found_by_the_install_script() {
    let script = r#"sh install.sh --store --dir bin file:///proc/self/cwd >&2
        sh install.sh --dir bin file:///proc/self/cwd >&2
        ls -A bin | xargs
        for tarball in pintle-etcd-*.tar.gz pintle-[0-9]*.tar.gz; do
          tar -xzOf $tarball --wildcards '*/sbom.cdx.json' | grep -oE '"(kubelet|raft)"' | xargs
        done"#;
    assert_eq!(
        with_packages(script),
        "etcd etcdctl etcdutl pintle\nraft\nkubelet raft\n"
    );
}

#[test]
fn the_deb_excludes_debians_etcd_and_never_removes_data() {
    assert_eq!(
        with_packages(include_str!("lifecycle.sh")),
        "700\nETCD_NAME=edited\nours\ntheirs\n"
    );
}

#[test]
fn the_example_runs_the_image_of_this_version() {
    let example = fs::read_to_string(crate::workspace().join("docs/examples/etcd.yaml")).unwrap();
    assert!(example.contains(&format!("image: localhost/{NAME}:{VERSION}\n")));
}
