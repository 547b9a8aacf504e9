use super::*;

/// The mode and path of each entry.
fn list(layer: &Blob) -> Vec<String> {
    let mut archive = tar::Archive::new(layer.data.as_slice());
    let entries = archive.entries().unwrap().map(Result::unwrap);
    let line = |entry: tar::Entry<'_, _>| {
        let mode = entry.header().mode().unwrap();
        format!("{mode:o} {}", entry.path().unwrap().display())
    };
    entries.map(line).collect()
}

#[test]
fn parents_come_first_and_keep_their_mode() {
    let layer = Layer::default()
        .file("/tmp/a/b", 0o600, "old")
        .file("tmp/a/b", 0o4755, "new")
        .symlink("tmp-link", "tmp")
        .directory("tmp", 0o1777);
    let expected = ["1777 tmp", "755 tmp/a", "4755 tmp/a/b", "777 tmp-link"];
    assert_eq!(list(&layer.build().unwrap()), expected);
}

#[test]
fn a_program_brings_its_libraries() {
    let layer = Layer::default().program("bin/true", 0o755, "/bin/true");
    let entries = list(&layer.build().unwrap()).join("\n");
    assert!(entries.contains("/libc.so"), "{entries}");
    assert!(entries.contains("/ld-linux"), "{entries}");
}

#[test]
fn a_missing_program_is_named() {
    let layer = Layer::default().program("bin/x", 0o755, "/nowhere/x");
    let error = format!("{:#}", layer.build().err().unwrap());
    assert!(error.contains("failed to read /nowhere/x"), "{error}");
}
