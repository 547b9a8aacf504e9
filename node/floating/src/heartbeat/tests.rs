use super::*;

const SENDER: Sender = Sender {
    id: 7,
    mac: Mac([2, 0, 0, 0, 0, 1]),
};
/// What release 0.1.3 neither sends nor reads, of a frame with two entries.
const LATER_BYTES: usize = 2 * TENURE_BYTES + TAG_BYTES;

fn entries() -> [Entry; 2] {
    ["192.0.2.1", "2001:db8::1"].map(|address| Entry {
        address: address.parse().unwrap(),
        stance: Stance::Holding,
        fitness: 50,
        tenure: Some(Duration::from_millis(86_400_100)),
    })
}

#[test]
fn many_entries_are_split_into_frames_that_fit_any_link() {
    let key = Key::derive(b"secret", "servers");
    let sent = entries().repeat(100);
    let mut received = Vec::new();
    for frame in frames(SENDER, &sent, &key) {
        assert!(frame.len() <= 1280);
        let heartbeat = Heartbeat::parse(&frame).unwrap();
        assert!(heartbeat.is_signed_with(&key));
        assert_eq!(heartbeat.sender, SENDER);
        received.extend(heartbeat.entries);
    }
    assert_eq!(received, sent);
}

#[test]
fn a_frame_with_another_key_or_any_damage_is_not_authentic() {
    let key = Key::derive(b"secret", "servers");
    let is_authentic =
        |bytes: &[u8]| Heartbeat::parse(bytes).is_some_and(|it| it.is_signed_with(&key));
    assert!(!is_authentic(&frame(
        SENDER,
        &entries(),
        &Key::derive(b"secret", "nodes")
    )));
    let intact = frame(SENDER, &entries(), &key);
    for position in ETHERNET_HEADER_BYTES..intact.len() {
        let mut damaged = intact.clone();
        damaged[position] ^= 1;
        assert!(!is_authentic(&damaged), "{position}");
        let is_whole = position == intact.len() - LATER_BYTES;
        assert_eq!(is_authentic(&intact[..position]), is_whole, "{position}");
    }
}

#[test]
fn a_frame_of_the_previous_release_has_no_tenures() {
    let frame = frame(SENDER, &entries(), &Key::derive(b"secret", "servers"));
    let received = Heartbeat::parse(&frame[..frame.len() - LATER_BYTES]).unwrap();
    assert_eq!(
        received.entries,
        entries().map(|it| Entry { tenure: None, ..it })
    );
}

#[test]
fn mutated_frames_are_authentic_only_with_what_was_sent() {
    let key = Key::derive(b"secret", "servers");
    let current = frame(SENDER, &entries(), &key);
    let previous = current[..current.len() - LATER_BYTES].to_vec();
    let seeds = [current, previous];
    let authentic = |bytes: &[u8]| Heartbeat::parse(bytes).filter(|it| it.is_signed_with(&key));
    assert!(seeds.iter().all(|it| authentic(it).is_some()));
    let sent = entries();
    let without_tenures = sent.map(|it| Entry { tenure: None, ..it });
    harness::fuzz_decoder(&seeds, |bytes| {
        if let Some(heartbeat) = authentic(bytes) {
            // The MAC is in the Ethernet header, which is not signed.
            assert_eq!(heartbeat.sender.id, SENDER.id);
            assert!(heartbeat.entries == sent || heartbeat.entries == without_tenures);
        }
    });
}
