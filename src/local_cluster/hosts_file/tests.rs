use super::*;

const ORIGINAL: &[u8] = b"127.0.0.1\tlocalhost\r\n\n# caf\xe9\n";

fn entry(name: &str) -> Entry {
    Entry {
        address: [10, 112, 0, 1].into(),
        name: name.to_owned(),
    }
}

#[test]
fn other_lines_and_a_link_survive_the_entries_of_two_clusters() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("hosts");
    std::os::unix::fs::symlink("real", &path).unwrap();
    fs::write(&path, ORIGINAL).unwrap();
    let content = || fs::read(&path).unwrap();
    let set = |owner: &str, entries: &[Entry]| update(&path, Path::new(owner), entries).unwrap();

    set("/dev", &[entry("a"), entry("b")]);
    set("/x/dev", &[entry("c")]);
    let added: &[u8] = b"192.0.2.1 printer\n";
    fs::write(&path, [content().as_slice(), added].concat()).unwrap();
    set("/dev", &[entry("b")]);
    let first: &[u8] = b"10.112.0.1 b # pintle /dev\n";
    let second: &[u8] = b"10.112.0.1 c # pintle /x/dev\n";
    assert_eq!(content(), [ORIGINAL, second, added, first].concat());
    assert_eq!(edited(&content(), Path::new("/x/dev"), &[entry("c")]), None);

    set("/x/dev", &[]);
    set("/dev", &[]);
    assert_eq!(content(), [ORIGINAL, added].concat());
    assert!(path.is_symlink());
}

#[test]
fn an_entry_is_exactly_one_line() {
    let entries = [entry("a"), entry("b\n192.0.2.1 c")];
    let new = edited(b"::1 unended", Path::new("/odd\nname"), &entries);
    assert_eq!(
        new.unwrap(),
        b"::1 unended\n10.112.0.1 a # pintle /odd\\nname\n"
    );
}

#[test]
fn a_cluster_without_entries_needs_no_file() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("hosts");
    update(&path, Path::new("/dev"), &[]).unwrap();
    assert!(!path.exists());
}
