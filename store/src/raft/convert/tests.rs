use super::*;

/// RUSTSEC-2024-0437 (`.cargo/audit.toml`): skipping unknown groups must not recurse.
#[test]
fn deeply_nested_groups_are_rejected() {
    // The start of a group in field 1,000, which no Raft message has.
    let start_group = [0xc3, 0x3e];
    let nested = Bytes::from(start_group.repeat(1_000_000));
    assert_eq!(message_from_bytes(&nested), None);

    let end_group = [0xc4, 0x3e];
    let single = Bytes::from([start_group, end_group].concat());
    assert_eq!(message_from_bytes(&single), Some(Message::default()));
}
