//! Long lists that nobody reads.

use super::*;

/// Objects, and the bytes of each.
const OBJECTS: usize = 2000;
const BYTES: usize = 5000;

#[test]
fn lists_that_nobody_reads_cost_a_piece() {
    let scene = Scene::within("60s");
    let value = "x".repeat(BYTES);
    let mut wire = scene.admin.connect().unwrap();
    for number in 0..OBJECTS {
        let object = json!({"metadata": {"name": format!("n{number:05}")}, "data": {"v": value}});
        let media = "Content-Type: application/json";
        let body = object.to_string();
        let request = scene.admin.request("POST", MAPS, &[media], body.as_bytes());
        wire.write(&request).unwrap();
        assert_eq!(wire.reply("POST").unwrap().code, 201);
    }
    let with = scene.cluster.memory();
    let mut held: Vec<Wire> = (0..100).map(|_| scene.admin.connect().unwrap()).collect();
    for wire in &mut held {
        wire.write(&scene.admin.request("GET", MAPS, &[], b""))
            .unwrap();
        assert_eq!(wire.head().unwrap().code, 200);
    }
    scene.serves("meanwhile");
    let more = scene.cluster.memory().saturating_sub(with);
    println!("a list that nobody reads takes {} KiB", more / 1024 / 100);
    assert!(more < 100 * 1024 * 1024, "{} MiB", more / 1024 / 1024);
    // Whoever reads it gets all of it, as it was when they asked.
    let mut late = held.swap_remove(0);
    let mut text = Vec::new();
    loop {
        let chunk = late.chunk().unwrap();
        if chunk.is_empty() {
            break;
        }
        text.extend(chunk);
    }
    let list: Value = serde_json::from_slice(&text).unwrap();
    let items = list["items"].as_array().unwrap();
    // One was there before.
    assert_eq!(items.len(), OBJECTS + 1);
    let is_whole = |(number, item): (usize, &Value)| {
        item["metadata"]["name"] == format!("n{number:05}") && item["data"]["v"] == *value
    };
    assert!(items[1..].iter().enumerate().all(is_whole));
    drop(held);
    scene.ends("lists that nobody reads");
}
