use std::fs;
use std::path::Path;

use super::{NAME, NodeId};
use crate::running::local_node::container_runtime::ContainerRuntime;

/// The names that a binary of 565fbf1 gave its directories in `/run/pintle`.
#[test]
fn legacy_ids_are_those_of_the_release() {
    for (path, id) in [
        ("/var/lib/pintle", "b10198731401556c"),
        ("/home/a b/My Projects/pintle-data", "474dba56952edcf4"),
    ] {
        assert_eq!(NodeId::legacy(Path::new(path)).to_string(), id);
    }
}

#[test]
fn a_node_of_the_release_keeps_its_id_even_when_it_is_moved_later() {
    let parent = tempfile::tempdir().unwrap();
    let (old, new) = (parent.path().join("old"), parent.path().join("new"));
    fs::create_dir(&old).unwrap();
    assert_eq!(NodeId::find(&old).unwrap(), None);
    ContainerRuntime::Embedded.note(&old).unwrap();
    assert_eq!(NodeId::ensure(&old).unwrap(), NodeId::legacy(&old));
    fs::rename(&old, &new).unwrap();
    assert_eq!(NodeId::find(&new).unwrap(), Some(NodeId::legacy(&old)));
}

#[test]
fn a_damaged_id_is_replaced_and_never_a_path() {
    let directory = tempfile::tempdir().unwrap();
    for text in ["", "../../etc", "+123456789abcdef", "12"] {
        fs::write(directory.path().join(NAME), text).unwrap();
        let id = NodeId::ensure(directory.path()).unwrap();
        let recorded = fs::read_to_string(directory.path().join(NAME)).unwrap();
        assert_eq!(recorded, format!("{id}\n"));
    }
}
