//! The crate's top-level modules form layers: none imports itself through others.

#![cfg(test)]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

type Graph = BTreeMap<String, BTreeSet<String>>;

/// The code of a file or directory, without tests and comments.
fn code(path: &Path) -> String {
    if path.file_stem().is_some_and(|name| name == "tests") || !path.exists() {
        return String::new();
    }
    if path.is_dir() {
        let entries = fs::read_dir(path).unwrap();
        return entries.map(|entry| code(&entry.unwrap().path())).collect();
    }
    let text = fs::read_to_string(path).unwrap_or_default();
    let lines = text.lines().map(str::trim);
    lines.filter(|line| !line.starts_with("//")).collect()
}

/// The first segment of each path that starts with `crate::`.
fn imports(code: &str) -> BTreeSet<String> {
    let word = |text: &str| -> String {
        let characters = text.trim_start().chars();
        characters
            .take_while(|&it| it.is_alphanumeric() || it == '_')
            .collect()
    };
    let mut found = BTreeSet::new();
    for rest in code.split("crate::").skip(1) {
        match rest.strip_prefix('{').and_then(|it| it.split_once("};")) {
            Some((list, _)) => found.extend(list.split(',').map(word)),
            None => found.extend([word(rest)]),
        }
    }
    found
}

/// The modules that are in a cycle, or import one.
fn cyclic(mut graph: Graph) -> Vec<String> {
    loop {
        let left: Vec<String> = graph.keys().cloned().collect();
        graph.retain(|module, imports| left.iter().any(|it| it != module && imports.contains(it)));
        if graph.len() == left.len() {
            return left;
        }
    }
}

#[test]
fn modules_have_no_import_cycle() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut graph = Graph::new();
    for entry in fs::read_dir(&source).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        // Every module re-exports its own old names from `deprecated`.
        if name != "deprecated" {
            let module = graph.entry(name.to_owned()).or_default();
            module.extend(imports(&code(&path)));
        }
    }
    assert!(graph["server"].contains("verb"));
    assert_eq!(cyclic(graph.clone()), [""; 0]);

    graph.get_mut("verb").unwrap().insert("server".to_owned());
    assert!(cyclic(graph).contains(&"verb".to_owned()));
}
