use super::*;

#[test]
fn mutated_frames_are_rejected() {
    let hello = Hello {
        format: FORMAT,
        cluster_id: 5,
        message: Bytes::from_static(b"message"),
        hashes_crcs: true,
    };
    let position = Position {
        main: 3,
        sub: 1,
        records: 9,
        ..Position::default()
    };
    let seeds = [
        Frame::Hello(hello).seal(1).to_vec(),
        Frame::Position(position).seal(1).to_vec(),
    ];
    harness::fuzz_decoder(&seeds, |bytes| {
        let opened = Frame::open(Bytes::copy_from_slice(bytes), 1);
        // Only unmodified frames pass the checksum.
        assert_eq!(opened.is_ok(), seeds.iter().any(|seed| seed == bytes));
    });
}
