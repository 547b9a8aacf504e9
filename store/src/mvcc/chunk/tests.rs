use bytes::Bytes;

use super::*;

fn header(main: i64, sub: i64, key: &str, lease: i64, value_len: usize) -> Header {
    Header {
        rev: Revision { main, sub },
        key: key.as_bytes().to_vec(),
        create: main - 1,
        number: 3,
        lease,
        tombstone: false,
        value_len,
    }
}

fn tombstone(main: i64, sub: i64, key: &str) -> Header {
    Header {
        create: 0,
        number: 0,
        tombstone: true,
        ..header(main, sub, key, 0, 0)
    }
}

/// Compressible and incompressible values.
const KINDS: [fn(&Header) -> Vec<u8>; 2] = [alike, unlike];

fn alike(header: &Header) -> Vec<u8> {
    vec![header.rev.sub as u8; header.value_len]
}

fn unlike(header: &Header) -> Vec<u8> {
    let step = |last: &u32| Some(last.wrapping_mul(1_664_525).wrapping_add(1_013_904_223));
    let numbers = std::iter::successors(Some(1), step).skip(1);
    let bytes = numbers.map(|number| (number >> 24) as u8);
    bytes.take(header.value_len).collect()
}

fn sample(value: fn(&Header) -> Vec<u8>) -> (Vec<Header>, Built) {
    let headers = vec![
        header(5, 2, "/registry/pods/a", 0, 3),
        tombstone(5, 3, "/registry/pods/ab"),
        header(6, 0, "/registry/pods/b", -77, 0),
        header(1 << 40, 9, "x", i64::MAX, 300),
    ];
    let mut builder = Builder::default();
    for header in &headers {
        builder.push(header, &value(header));
    }
    (headers, builder.finish())
}

#[test]
fn headers_and_values_round_trip() {
    for value in KINDS {
        let (headers, built) = sample(value);
        assert_eq!(
            (built.records, built.first, built.last),
            (4, headers[0].rev, headers[3].rev)
        );
        let mut found = Vec::new();
        read_headers(&built.headers, |header| found.push(header.clone())).unwrap();
        assert_eq!(found, headers);
        assert_eq!(count(&built.values), 4);
        let values = Values::open(built.values.into()).unwrap();
        for header in &headers {
            let (found, lease) = values.get(header.rev, header.value_len).unwrap();
            assert_eq!(found, value(header));
            assert_eq!(lease, header.lease);
        }
        assert!(values.get(Revision { main: 6, sub: 1 }, 0).is_err());
    }
}

/// Records for many blocks.
fn many() -> Vec<Header> {
    (5..25)
        .map(|main| header(main, 0, "a", main % 3, 90))
        .collect()
}

/// Distinct values, compressible and incompressible.
const DISTINCT: [fn(&Header) -> Vec<u8>; 2] = [
    |header| format!("{:0>1$}", header.rev.main, header.value_len).into_bytes(),
    |header| {
        unlike(header)
            .iter()
            .map(|byte| byte ^ header.rev.main as u8)
            .collect()
    },
];

fn entry_of(headers: &[Header], value: fn(&Header) -> Vec<u8>) -> Bytes {
    let mut builder = Builder::default();
    for header in headers {
        builder.push(header, &value(header));
    }
    builder.finish().values.into()
}

/// Reads one value without verifying the whole entry. Also returns the bytes read besides the head.
fn read_one(entry: &Bytes, header: &Header) -> Result<((Bytes, i64), usize), Damage> {
    let mut read = 0;
    let head = Head::of_beginning(entry).ok_or("no head")?;
    let values = head.select(header.rev..=header.rev)?.fetch(|part| {
        read += part.len();
        entry
            .get(part)
            .map(Bytes::copy_from_slice)
            .ok_or("beyond the end")
    })?;
    Ok((values.get(header.rev, header.value_len)?, read))
}

#[test]
fn one_value_of_many_blocks_is_read_without_the_others() {
    let headers = many();
    for value in DISTINCT {
        let entry = entry_of(&headers, value);
        assert!(Head::of_beginning(&entry).unwrap().len() < entry.len() / 3);
        let all = Values::open(entry.clone()).unwrap();
        for header in headers.iter().chain(headers.iter().rev()) {
            let expected = (value(header).into(), header.lease);
            assert_eq!(all.get(header.rev, header.value_len).unwrap(), expected);
            let (one, read) = read_one(&entry, header).unwrap();
            assert_eq!(one, expected);
            assert!(read < entry.len() / 5, "{read} of {} bytes", entry.len());
        }
    }
}

#[test]
fn a_bit_flip_never_changes_a_single_value_read() {
    let headers = &many()[..6];
    for value in DISTINCT {
        let entry = entry_of(headers, value);
        for bit in 0..entry.len() * 8 {
            let mut damaged = entry.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let damaged = Bytes::from(damaged);
            for header in headers {
                if let Ok((found, _)) = read_one(&damaged, header) {
                    assert_eq!(found, (value(header).into(), header.lease), "bit {bit}");
                }
            }
        }
    }
}

#[test]
fn values_in_all_earlier_formats_are_read() {
    use lz4_flex::block::{compress, compress_with_dict};
    let numbers = |numbers: &[usize]| {
        let mut out = Vec::new();
        numbers
            .iter()
            .for_each(|number| put(&mut out, *number as u64));
        out
    };
    let headers = [header(5, 0, "a", 0, 5_000), header(7, 2, "b", 4, 100)];
    let [first, second] = [&headers[0], &headers[1]].map(DISTINCT[0]);
    let head = [numbers(&[0, 0, 0, 5_000, 2, 2, 2, 100, 8]), first].concat();
    let plain = [&head[..], &second].concat();
    let packed = [numbers(&[plain.len()]), compress(&plain)].concat();
    let (one, other) = (compress(&head), compress_with_dict(&second, &head));
    let blocks = [
        numbers(&[plain.len(), head.len(), one.len()]),
        one,
        numbers(&[other.len()]),
        other,
    ]
    .concat();
    for (mark, body) in [(0, plain), (1 << 32, packed), (1 << 33, blocks)] {
        let entry = seal(2 | mark, headers[0].rev, &[&body]);
        assert!(Head::of_beginning(&entry).is_none());
        let values = Values::open(entry.into()).unwrap();
        for header in &headers {
            let expected = (DISTINCT[0](header).into(), header.lease);
            assert_eq!(values.get(header.rev, header.value_len), Ok(expected));
        }
    }
}

#[test]
fn values_are_compressed_only_if_that_saves_space() {
    let lengths = KINDS.map(|value| sample(value).1.values.len());
    assert!(lengths[0] < 150, "{lengths:?}");
    assert!(lengths[1] > 300, "{lengths:?}");
    // The uncompressed size does not depend on compressibility.
    let costs = KINDS.map(|value| unpacked_len(&sample(value).1.values));
    assert!(costs[0] > 300 && costs[1] == lengths[1], "{costs:?}");
    assert_eq!(unpacked_len(b"abc"), 3);
}

#[test]
fn a_large_value_is_compressed_if_only_its_end_shrinks() {
    let header = header(5, 0, "a", 0, 200 << 10);
    let mut value = unlike(&header);
    value[100 << 10..].fill(0);
    let mut builder = Builder::default();
    builder.push(&header, &value);
    let entry = builder.finish().values;
    assert!(entry.len() < 110 << 10);
    let values = Values::open(entry.into()).unwrap();
    assert_eq!(values.get(header.rev, value.len()), Ok((value.into(), 0)));
}

#[test]
fn every_bit_flip_and_truncation_is_detected() {
    let [(_, built), (_, other)] = KINDS.map(sample);
    for entry in [&built.headers, &built.values, &other.values] {
        for bit in 0..entry.len() * 8 {
            let mut damaged = entry.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(read_headers(&damaged, |_| {}).is_err());
            assert!(Values::open(damaged.into()).is_err());
        }
        for len in 0..entry.len() {
            assert!(read_headers(&entry[..len], |_| {}).is_err());
            assert!(Values::open(entry[..len].to_vec().into()).is_err());
        }
    }
}

#[test]
fn malformed_bodies_with_a_good_checksum_are_rejected_without_panic() {
    let [(_, built), (_, other)] = KINDS.map(sample);
    for entry in [&built.headers, &built.values, &other.values] {
        for at in CRC_BYTES..entry.len().min(80) {
            for byte in 0..=255 {
                let mut damaged = entry.clone();
                damaged[at] = byte;
                let crc = crc32c::crc32c(&damaged[CRC_BYTES..]);
                damaged[..CRC_BYTES].copy_from_slice(&crc.to_le_bytes());
                let _ = read_headers(&damaged, |_| {});
                let _ = Values::open(damaged.into()).map(|values| values.get(built.last, 300));
            }
        }
    }
}

#[test]
fn mutated_chunks_are_rejected() {
    let seeds = KINDS.map(|value| sample(value).1);
    let seeds = [&seeds[0], &seeds[1]].map(|built| [built.headers.to_vec(), built.values.to_vec()]);
    let seeds: Vec<Vec<u8>> = seeds.into_iter().flatten().collect();
    harness::fuzz_decoder(&seeds, |bytes| {
        let _ = is_whole(bytes);
        let _ = read_headers(bytes, |_| {});
        let opened = Values::open(Bytes::copy_from_slice(bytes));
        if let Ok(values) = opened {
            let _ = values.get(Revision { main: 5, sub: 2 }, 3);
        }
    });
}

#[test]
fn only_a_chunk_of_short_values_grows_beyond_its_target() {
    let records_of = |mut builder: Builder, first_len: usize, other_len: usize| {
        for main in 1.. {
            let value = vec![0; if main == 1 { first_len } else { other_len }];
            let header: Header = Header {
                rev: Revision { main, sub: 0 },
                create: main,
                value_len: value.len(),
                ..Header::default()
            };
            if builder.is_full_for(&header, 32 << 10) {
                break;
            }
            builder.push(&header, &value);
        }
        builder.finish().records
    };
    let imported = |len| records_of(Builder::for_import(), len, len);
    assert_eq!([32, 128, 512, 4096].map(imported), [1024, 512, 256, 8]);
    let records = |first_len, other_len| records_of(Builder::default(), first_len, other_len);
    assert_eq!(records(128, 128), 256);
    assert_eq!(records(512, 512), 128);
    assert_eq!(records(2048, 2048), 64);
    assert_eq!(records(4096, 4096), 8);
    assert_eq!(records(80 << 10, 128), 1);
}
