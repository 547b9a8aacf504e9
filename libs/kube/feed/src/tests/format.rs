//! The wire format, and what a node makes of damaged streams.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::*;
use crate::position::Position;

/// The frames of a released server, one on each line: a snapshot of one Namespace, a change of it, and its deletion.
fn fixture() -> Vec<Vec<u8>> {
    let lines = include_str!("stream-1.b64").lines();
    lines.map(|line| STANDARD.decode(line).unwrap()).collect()
}

fn is_as_written(update: &Update, number: usize) -> bool {
    let states = [
        Some(r#"{"metadata":{"labels":{"team":"red"},"name":"shop"}}"#),
        Some(r#"{"metadata":{"labels":{"team":"blue"},"name":"shop"}}"#),
        None,
    ];
    update.changes == [("namespaces//shop".to_owned(), states[number].map(Arc::from))].into()
}

#[test]
fn version_1_is_read_and_unknown_frames_are_skipped() {
    let mut frames = fixture();
    frames.insert(2, vec![0, 0, 0, 2, 15 << 3, 1]);
    let updates = apply(&mut Replica::new(Mode::Verify), &frames.concat()).unwrap();
    assert_eq!(updates.len(), 3);
    for (number, update) in updates.iter().enumerate() {
        assert!(is_as_written(update, number), "{update:?}");
        assert_eq!(update.slice_revision, 1);
    }
}

#[test]
fn a_missing_frame_is_noticed() {
    for mode in [Mode::Drain, Mode::Verify] {
        for missing in [0, 2] {
            let mut frames = fixture();
            frames.remove(missing);
            let outcome = apply(&mut Replica::new(mode), &frames.concat());
            assert!(matches!(outcome, Err(Corrupt::Gap)), "{outcome:?}");
        }
    }
}

#[test]
fn no_flipped_bit_yields_an_object_that_was_not_written() {
    let stream = fixture()[..3].concat();
    for bit in 0..stream.len() * 8 {
        let mut damaged = stream.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        for update in apply(&mut Replica::new(Mode::Verify), &damaged).unwrap_or_default() {
            let is_known = is_as_written(&update, 0) || is_as_written(&update, 1);
            assert!(
                is_known || update.changes.is_empty(),
                "bit {bit}: {update:?}"
            );
        }
    }
}

#[test]
fn a_position_has_one_little_endian_digest_for_each_shard() {
    let parse = |header: &str| {
        let mut headers = HeaderMap::new();
        headers.insert(position::HEADER, header.parse().unwrap());
        Position::of_request(&headers)
    };
    let mut bytes = [0; 2048];
    bytes[8] = 7;
    assert_eq!(parse(&STANDARD.encode(bytes)).unwrap().get(1), 7);
    for length in [0, 2040, 2049, 2056] {
        assert!(parse(&STANDARD.encode(vec![0; length])).is_err());
    }
    assert!(parse("not base64").is_err());
}
