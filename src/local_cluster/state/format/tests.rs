use super::*;

const VERSION_1: &[u8] = include_bytes!("version-1.json");
const VERSION_2: &[u8] = include_bytes!("version-2.json");

fn json(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).unwrap()
}

#[test]
fn each_version_is_written_as_it_was_read() {
    for bytes in [VERSION_1, VERSION_2] {
        let spec = decode(bytes).unwrap();
        assert!(spec.is_complete);
        assert_eq!(json(&encode(&spec).unwrap()), json(bytes));
    }
}

#[test]
fn a_reader_of_version_1_fails_on_every_setting_that_it_would_skip() {
    let changes: [fn(&mut Spec); 6] = [
        |spec| spec.has_private_files = true,
        |spec| spec.mounts.push("/a:/b:ro".parse().unwrap()),
        |spec| spec.published.push("53:53/udp".parse().unwrap()),
        |spec| spec.published.push("81:80@server-1".parse().unwrap()),
        |spec| spec.nodes[0].size.memory = Some(1 << 30),
        |spec| spec.nodes[0].arguments.push("--log-level=info".to_owned()),
    ];
    for change in changes {
        let mut spec = decode(VERSION_1).unwrap();
        change(&mut spec);
        let read = serde_json::from_slice::<Spec>(&encode(&spec).unwrap());
        assert!(read.err().unwrap().to_string().contains(REFUSAL));
    }
}

#[test]
fn a_later_version_is_not_taken_for_damage() {
    assert!(matches!(decode(br#"{"version": 3}"#), Err(Error::Newer(3))));
    assert!(matches!(decode(b"[]"), Err(Error::Damaged(_))));
}
