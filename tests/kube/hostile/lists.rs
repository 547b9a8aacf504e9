//! Large list responses that the client does not read.

use super::*;

/// Objects, and the bytes of each.
const OBJECTS: usize = 500;
const BYTES: usize = 20_000;

mod long {
    use super::*;

    #[test]
    fn an_unread_list_buffers_only_one_chunk() {
        let fixture = Fixture::new();
        let value = "x".repeat(BYTES);
        let mut wire = fixture.admin.connect().unwrap();
        for number in 0..OBJECTS {
            let object =
                json!({"metadata": {"name": format!("n{number:05}")}, "data": {"v": value}});
            let media = "Content-Type: application/json";
            let body = object.to_string();
            let request = fixture
                .admin
                .request("POST", MAPS, &[media], body.as_bytes());
            wire.write(&request).unwrap();
            assert_eq!(wire.reply("POST").unwrap().code, 201);
        }
        let with = fixture.cluster.memory();
        let mut held = Vec::new();
        for _ in 0..100 {
            let mut wire = fixture.admin.connect().unwrap();
            wire.write(&fixture.admin.request("GET", MAPS, &[], b""))
                .unwrap();
            assert_eq!(wire.head().unwrap().code, 200);
            held.push(wire);
        }
        fixture.serves("meanwhile");
        let more = fixture.cluster.memory().saturating_sub(with);
        println!("an unread list takes {} KiB", more / 1024 / 100);
        assert!(more < 100 * 1024 * 1024, "{} MiB", more / 1024 / 1024);
        // A late reader gets the whole list as of its request.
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
        // One object already existed.
        assert_eq!(items.len(), OBJECTS + 1);
        let is_whole = |(number, item): (usize, &Value)| {
            item["metadata"]["name"] == format!("n{number:05}") && item["data"]["v"] == *value
        };
        assert!(items[1..].iter().enumerate().all(is_whole));
        drop(held);
        fixture.finish("unread lists");
    }
}
