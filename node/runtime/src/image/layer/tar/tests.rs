use std::io::Read as _;

use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};

use super::{Reader, decimal, number, records, time};

#[test]
fn octal_and_base_256_numbers_are_parsed() {
    for (field, expected) in [
        (&b"0000644\0"[..], 0o644),
        (b"   644 \0", 0o644),
        (b"\0\0\0\0", 0),
        (b"\x80\0\0\0\0\0\x01\x02", 258),
        (b"\xff\xff\xff\xff\xff\xff\xff\xfe", -2),
    ] {
        assert_eq!(number(field).unwrap(), expected, "{field:?}");
    }
    for invalid in [
        &b"9"[..],
        b"x",
        b"\x80\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff",
    ] {
        assert!(number(invalid).is_err(), "{invalid:?}");
    }
}

#[test]
fn times_have_fractions() {
    assert_eq!(time(b"12").unwrap(), (12, 0));
    assert_eq!(time(b"12.5").unwrap(), (12, 500_000_000));
    assert_eq!(time(b"-12.25").unwrap(), (-13, 750_000_000));
    assert_eq!(time(b"1.1234567899").unwrap(), (1, 123_456_789));
    assert!(time(b"").is_err() && time(b"1.x").is_err());
}

#[test]
fn pax_records_may_contain_any_byte() {
    let read = records(b"9 a=b\nc\n\n6 k=v\n").unwrap();
    assert_eq!(
        read,
        [
            (b"a".to_vec(), b"b\nc\n".to_vec()),
            (b"k".to_vec(), b"v".to_vec())
        ]
    );
    for invalid in [
        &b"9 a=b\n"[..],
        b"x a=b\n",
        b"2 a=b\n",
        b"6 abc\n",
        b"5",
        b"6 a=bc",
    ] {
        assert!(records(invalid).is_err(), "{invalid:?}");
    }
    assert!(decimal(b"-1").is_err());
}

#[test]
fn headers_take_no_more_memory_than_they_need() {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(tar::EntryType::GNULongName);
    header.set_size(1 << 40);
    header.set_cksum();
    let endless = header.as_bytes().chain(std::io::repeat(b'a'));
    let error = Reader::new(endless).next().unwrap_err().to_string();
    assert_eq!(error, "tar extension header is too large");
}

#[test]
fn corrupt_archives_cause_no_panic_or_hang() {
    let mut builder = tar::Builder::new(Vec::new());
    for name in ["a".repeat(300), "b".to_owned(), "c".repeat(99)] {
        let mut header = tar::Header::new_gnu();
        header.set_size(600);
        header.set_mode(0o644);
        builder
            .append_data(&mut header, name, &[7; 600][..])
            .unwrap();
    }
    let whole = builder.into_inner().unwrap();
    let mut random = StdRng::seed_from_u64(1);
    for _ in 0..3000 {
        let mut bytes = whole.clone();
        for _ in 0..random.random_range(1..4) {
            let header = random.random_range(0..bytes.len() / 512) * 512;
            let at = header + random.random_range(100..500);
            bytes[at] = random.random();
            // Recompute the checksum, which would otherwise reject most mutations.
            let mut block = tar::Header::new_old();
            block
                .as_mut_bytes()
                .copy_from_slice(&bytes[header..header + 512]);
            block.set_cksum();
            bytes[header..header + 512].copy_from_slice(block.as_bytes());
        }
        let mut reader = Reader::new(bytes.as_slice());
        while let Ok(Some(_)) = reader.next() {
            if reader.read_to_end(&mut Vec::new()).is_err() {
                break;
            }
        }
    }
}
