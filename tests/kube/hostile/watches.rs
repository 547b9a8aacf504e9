//! Many watches, and unread watches.

use std::io::BufRead as _;

use super::*;

/// Watches of each kind.
const MANY: usize = 1000;

fn begin(client: &Client, path: &str) -> Wire {
    let mut wire = client.connect().unwrap();
    wire.write(&client.request("GET", path, &[], b"")).unwrap();
    wire
}

/// Reads events up to the first for which `is_last` holds.
fn read_events(wire: &mut Wire, mut is_last: impl FnMut(&Value) -> bool) {
    let mut line = Vec::new();
    loop {
        let chunk = wire.chunk().unwrap();
        assert!(!chunk.is_empty(), "the watch ended early");
        let mut rest = chunk.as_slice();
        while rest.read_until(b'\n', &mut line).unwrap() > 0 && line.ends_with(b"\n") {
            let event: Value = serde_json::from_slice(&line).unwrap();
            if is_last(&event) {
                return;
            }
            line.clear();
        }
    }
}

mod long {
    use super::*;

    #[test]
    fn a_thousand_watches_get_every_event() {
        let fixture = Fixture::new();
        let list = fixture.admin.get(MAPS).value();
        let revision = list["metadata"]["resourceVersion"].as_str().unwrap();
        let path = format!("{MAPS}?watch=1&resourceVersion={revision}");
        let mut watches: Vec<Wire> = (0..MANY).map(|_| begin(&fixture.admin, &path)).collect();
        for wire in &mut watches {
            assert_eq!(wire.head().unwrap().code, 200);
        }
        let with = fixture.cluster.memory();
        println!(
            "a watch takes {} KiB",
            (with - fixture.before) / 1024 / MANY as u64
        );
        for number in 0..20 {
            fixture.serves(&format!("n{number}"));
        }
        let expected: Vec<String> = (0..20).map(|number| format!("n{number}")).collect();
        for wire in &mut watches {
            let mut names: Vec<Value> = Vec::new();
            read_events(wire, |event| {
                names.push(event["object"]["metadata"]["name"].clone());
                names.len() == expected.len()
            });
            assert_eq!(names, expected);
        }
        drop(watches);
        fixture.finish("a thousand watches");
    }

    #[test]
    fn unread_watches_use_little_memory() {
        let fixture = Fixture::new();
        let value = "x".repeat(50_000);
        let object = |number: usize| json!({"metadata": {"name": "large"}, "data": {"v": value, "n": number.to_string()}});
        fixture.admin.make(MAPS, &object(0));
        let path = format!("{MAPS}?watch=1");
        let watches: Vec<Wire> = (0..50).map(|_| begin(&fixture.admin, &path)).collect();
        let mut reading = begin(&fixture.admin, &path);
        assert_eq!(reading.head().unwrap().code, 200);
        // More than the watch cache's event buffer holds.
        let one = format!("{MAPS}/large");
        let writer = {
            let (admin, one) = (fixture.admin.clone(), one.clone());
            let objects: Vec<Value> = (1..=2500).map(object).collect();
            std::thread::spawn(move || {
                let mut wire = admin.connect().unwrap();
                for object in objects {
                    let media = "Content-Type: application/json";
                    let request =
                        admin.request("PUT", &one, &[media], object.to_string().as_bytes());
                    wire.write(&request).unwrap();
                    assert_eq!(wire.reply("PUT").unwrap().code, 200);
                }
            })
        };
        // The reading watcher gets the last event.
        let is_last = |event: &Value| event["object"]["data"]["n"] == "2500";
        read_events(&mut reading, is_last);
        writer.join().unwrap();
        fixture.serves("meanwhile");
        let with = fixture.cluster.memory();
        assert!(
            with < fixture.before + GROWTH_MAX,
            "{} MiB",
            with / 1024 / 1024
        );
        // A late reader gets either an expiry error or all events.
        let mut slow = watches.into_iter().next().unwrap();
        assert_eq!(slow.head().unwrap().code, 200);
        read_events(&mut slow, |event| {
            let message = event["object"]["message"].as_str().unwrap_or_default();
            message.contains("too old resource version") || is_last(event)
        });
        fixture.finish("unread watches");
    }
}
