//! Tests of sequential reads.

use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{Rng as _, SeedableRng as _};

use super::*;

/// A log of several segments, each of which holds many entries of all sizes.
fn filled(disk: &MemoryDisk, rng: &mut StdRng) -> (Wal, Vec<(u64, usize, Position)>) {
    let options = Options {
        segment_bytes: 400 * SECTOR as u64,
        ..Options::default()
    };
    let dir = Path::new(DIR);
    let mut wal = Wal::create(Arc::new(disk.clone()), dir, b"metadata", options).expect("create");
    let mut locations = Vec::new();
    for first in (1..=1_500).step_by(5) {
        let sizes: Vec<usize> = (0..5).map(|_| rng.random_range(0..1_200)).collect();
        let batch = Batch {
            entries: (first..)
                .zip(&sizes)
                .map(|(at, len)| entry(at, 1, *len))
                .collect(),
            ..Batch::default()
        };
        let positions = wal.append(&batch).expect("append");
        let entries = (first..).zip(sizes).zip(positions);
        locations.extend(entries.map(|((at, len), position)| (at, len, position)));
    }
    (wal, locations)
}

#[test]
fn a_cursor_reads_entries_in_any_order() {
    let disk = MemoryDisk::new();
    let mut rng = StdRng::seed_from_u64(5);
    let (wal, mut locations) = filled(&disk, &mut rng);
    assert!(segments(&disk).len() > 3);
    let mut cursor = wal.reader().cursor();
    let mut hasty = wal.reader().cursor();
    for order in 0..4 {
        for (index, len, position) in &locations {
            let read = cursor.read(*position).expect("read");
            assert_eq!(read, data(*index, *len), "entry {index} in order {order}");
            // An in-memory disk never blocks.
            assert_eq!(
                hasty.read_ready(*position, *position).expect("read"),
                Some(read)
            );
        }
        match order {
            0 => locations.reverse(),
            1 => locations.sort_by_key(|(index, ..)| index % 7),
            _ => locations.shuffle(&mut rng),
        }
    }
}

#[test]
fn sequential_access_needs_few_reads() {
    let disk = MemoryDisk::new();
    let (wal, locations) = filled(&disk, &mut StdRng::seed_from_u64(6));
    let mut cursor = wal.reader().cursor();
    let before = disk.reads();
    for (_, _, position) in &locations {
        cursor.read(*position).expect("read");
    }
    let reads = disk.reads() - before;
    assert!(reads < locations.len() as u64 / 20, "{reads} reads");
}

#[test]
fn a_cursor_reads_entries_appended_later() {
    let disk = MemoryDisk::new();
    let mut wal = create(&disk);
    let mut cursor = wal.reader().cursor();
    let mut hasty = wal.reader().cursor();
    for index in 1..=40 {
        let positions = wal.append(&entries(index..=index, 1, 100)).expect("append");
        let read = cursor.read(positions[0]).expect("read");
        assert_eq!(read, data(index, 100));
        assert_eq!(
            hasty.read_ready(positions[0], positions[0]).expect("read"),
            Some(read)
        );
    }
}

#[test]
fn a_cursor_rejects_a_corrupt_entry_and_continues() {
    let disk = MemoryDisk::new();
    let mut wal = create(&disk);
    let positions = wal.append(&entries(1..=5, 1, 600)).expect("append");
    disk.corrupt(&segment_path(0), positions[2].offset + 520, |byte| {
        *byte ^= 4
    })
    .expect("corrupt");
    let mut cursor = wal.reader().cursor();
    let read = positions.iter().map(|position| cursor.read(*position));
    let read: Vec<bool> = read.map(|read| read.is_ok()).collect();
    // The fourth begins in the damaged sector.
    assert_eq!(read, [true, true, false, false, true]);
}

#[test]
fn entries_that_were_announced_take_one_read() {
    let disk = MemoryDisk::new();
    let mut wal = create(&disk);
    let positions = wal.append(&entries(1..=5, 1, 600)).expect("append");
    let (mut cursor, before) = (wal.reader().cursor(), disk.reads());
    for (index, position) in (1..).zip(&positions) {
        let read = cursor.read_ready(*position, positions[4]).expect("read");
        assert_eq!(read, Some(data(index, 600)));
    }
    assert_eq!(disk.reads() - before, 1);
}
