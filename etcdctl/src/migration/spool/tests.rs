#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use proto::mvccpb::KeyValue;

use super::*;

fn append(writer: &mut Writer, length: usize) {
    let pair = KeyValue {
        mod_revision: writer.last + 1,
        value: vec![7; length].into(),
        ..KeyValue::default()
    };
    let event = Event {
        kv: Some(pair),
        ..Event::default()
    };
    writer.append(&[event]).unwrap();
}

#[test]
fn revisions_are_read_in_order_across_segments_while_they_are_written() {
    let directory = tempfile::tempdir().unwrap();
    let mut writer = Writer::open(directory.path(), 10).unwrap();
    let mut reader = Reader::open(directory.path(), 11).unwrap();
    for number in 11..50 {
        append(&mut writer, 1 << 20);
        let revision = reader.advance().unwrap();
        assert_eq!((revision.number, revision.bytes()), (number, 1 << 20));
    }
    assert_eq!(segments(directory.path()).unwrap(), [11, 27, 43]);
    assert!(reader.advance().is_err());
}

#[test]
fn a_torn_end_is_dropped_and_written_again() {
    let directory = tempfile::tempdir().unwrap();
    let path = segment(directory.path(), 1);
    let mut writer = Writer::open(directory.path(), 0).unwrap();
    append(&mut writer, 200);
    let first = fs::read(&path).unwrap().len();
    append(&mut writer, 200);
    let whole = fs::read(&path).unwrap();
    for kept in first..whole.len() {
        let zeros = vec![0; if kept == first { 500 } else { 0 }];
        fs::write(&path, [&whole[..kept], &zeros].concat()).unwrap();
        let mut writer = Writer::open(directory.path(), 99).unwrap();
        assert_eq!(writer.last, 1);
        append(&mut writer, 200);
        assert_eq!(fs::read(&path).unwrap(), whole);
    }
}

#[test]
fn a_segment_of_version_1_is_read() {
    let directory = tempfile::tempdir().unwrap();
    // Revision 5 puts k=v, and revision 6 deletes it.
    let bytes = b"\x10Z\x0e\x12\x0c\n\x01k\x10\x05\x18\x05 \x01*\x01v\x0bZ\x09\x08\x01\x12\x05\n\x01k\x18\x06";
    fs::write(segment(directory.path(), 5), bytes).unwrap();
    let mut reader = Reader::open(directory.path(), 5).unwrap();
    for (number, is_put, value) in [(5, true, "v"), (6, false, "")] {
        let revision = reader.advance().unwrap();
        let [change] = &revision.changes[..] else {
            panic!("revision {number} has another number of changes");
        };
        assert_eq!((revision.number, change.is_put), (number, is_put));
        assert_eq!([&change.pair.key, &change.pair.value], ["k", value]);
    }
}
