use super::{ImageRecord, LayerRecord, Table};
use crate::image::digest::Digest;

fn id(name: &str) -> Digest {
    Digest::of(name.as_bytes())
}

fn image(names: &[&str], layers: &[&str]) -> ImageRecord {
    ImageRecord {
        names: names.iter().map(|name| (*name).to_owned()).collect(),
        layers: layers.iter().map(|layer| id(layer)).collect(),
        ..ImageRecord::default()
    }
}

fn table() -> Table {
    let mut table = Table::default();
    for layer in ["base", "one", "two"] {
        table.layers.insert(id(layer), LayerRecord::default());
    }
    table.add(
        &id("a"),
        image(&["docker.io/library/a:latest"], &["base", "one"]),
    );
    table.add(&id("b"), image(&["localhost/b:1"], &["base", "two"]));
    table
}

#[test]
fn images_are_found_by_name_and_by_id() {
    let table = table();
    let a = id("a");
    for text in [
        "a",
        "docker.io/a",
        "a:latest",
        a.as_str(),
        a.hex(),
        &a.hex()[..12],
        &a.as_str()[..20],
    ] {
        assert_eq!(table.resolve(text), Some(&a), "{text}");
    }
    for text in ["", "sha256:", "a:2", "c", "localhost/b", id("c").as_str()] {
        assert_eq!(table.resolve(text), None, "{text}");
    }
}

#[test]
fn a_name_moves_to_the_image_that_got_it_last() {
    let mut table = table();
    table.add(&id("b"), image(&["docker.io/library/a:latest"], &[]));
    assert_eq!(table.resolve("a"), Some(&id("b")));
    assert!(table.images[&id("a")].names.is_empty());
    assert!(!table.images[&id("a")].removed);
    assert_eq!(table.images[&id("b")].names.len(), 2);
}

#[test]
fn an_image_in_use_outlives_its_removal() {
    let mut table = table();
    assert!(table.remove(&id("a")));
    assert!(!table.remove(&id("a")));
    table.sweep(|image| *image == id("a"));
    assert_eq!(table.resolve("a"), None);
    assert_eq!(table.resolve(id("a").as_str()), Some(&id("a")));
    assert_eq!(table.layers.len(), 3);

    table.sweep(|_| false);
    assert_eq!(table.resolve(id("a").as_str()), None);
    let left: Vec<_> = table.layers.keys().cloned().collect();
    let mut expected = vec![id("base"), id("two")];
    expected.sort();
    assert_eq!(left, expected);
}

#[test]
fn pulling_a_removed_image_restores_it() {
    let mut table = table();
    table.remove(&id("a"));
    table.add(&id("a"), image(&["localhost/a:1"], &["base", "one"]));
    table.sweep(|_| false);
    assert_eq!(table.resolve("localhost/a:1"), Some(&id("a")));
}

#[test]
fn an_import_is_pinned_until_it_is_replaced_or_removed() {
    let digest = |name: &str| format!("localhost/a@{}", id(name));
    let record = |name: &str, imported| ImageRecord {
        imported,
        ..image(&["localhost/a:1", &digest(name)], &[])
    };
    let pinned = |table: &Table| ["old", "new"].map(|name| table.images[&id(name)].is_pinned());
    let mut table = Table::default();
    table.add(&id("new"), record("new", false));
    table.add(&id("old"), record("old", true));
    assert_eq!(pinned(&table), [true, false]);
    table.add(&id("new"), record("new", true));
    table.add(&id("new"), record("new", false));
    assert_eq!(pinned(&table), [false, true]);
    table.remove(&id("new"));
    table.add(&id("new"), record("new", false));
    assert_eq!(pinned(&table), [false, false]);
    // As an earlier release recorded an import.
    assert!(image(&["localhost/a:1"], &[]).is_pinned());
}

#[test]
fn a_pulled_tag_of_an_imported_image_is_not_imported() {
    let latest = "localhost/a:latest";
    let import = |tag: &str| ImageRecord {
        imported: true,
        imported_tags: [tag.to_owned()].into(),
        ..image(&[tag], &[])
    };
    let mut table = Table::default();
    table.add(&id("old"), import("localhost/a:1"));
    table.add(&id("old"), image(&[latest], &[]));
    assert_eq!(table.imported_as(latest), None);

    table.add(&id("old"), import(latest));
    assert_eq!(table.imported_as(latest), Some(&id("old")));
    table.add(&id("new"), image(&[latest], &[]));
    assert_eq!(table.imported_as(latest), None);
    table.remove(&id("old"));
    assert_eq!(table.imported_as("localhost/a:1"), None);
}
