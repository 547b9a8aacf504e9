//! The data directory of a dual-stack server of release 0.1.2.

#[test]
fn opens_with_its_volumes_trash_and_records() {
    let text = r#"$ echo /mnt/golden > directories
$ cp "$FIXTURES"/3188665/* . && bash golden-node.list.sh golden-node.tar.xz > shown
...
$ diff golden-node.expect shown"#;
    super::run(text);
}
