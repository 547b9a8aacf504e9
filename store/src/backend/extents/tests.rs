use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use super::*;
use crate::backend::WHOLE;
use crate::disk::memory::{Loss, MemoryDisk};

const DIR: &str = "/checkpoint";

/// The engine's durable state: each slot's location and expected contents.
type Kept = BTreeMap<u32, (Extent, Bytes)>;

fn open(disk: &MemoryDisk, kept: &Kept) -> io::Result<Extents> {
    disk.create_dir_all(Path::new(DIR))?;
    let locations: Vec<_> = kept
        .iter()
        .map(|(slot, (extent, _))| (*slot, *extent))
        .collect();
    Extents::open(disk, Path::new(DIR), &locations)
}

/// Simulates a power loss on a copy of the disk, and checks every blob that the engine references.
fn survives(disk: &MemoryDisk, kept: &Kept, seed: u64) {
    let disk = disk.fork();
    disk.crash(Loss::Torn, seed);
    let extents = open(&disk, kept).unwrap();
    for (slot, (_, data)) in kept {
        assert!(
            extents.read(*slot, WHOLE).unwrap().as_ref() == Some(data),
            "slot {slot}, seed {seed}"
        );
    }
}

#[test]
fn referenced_extents_survive_torn_writes() {
    let mut rng = StdRng::seed_from_u64(1);
    let (disk, mut kept) = (MemoryDisk::new(), Kept::new());
    for _ in 0..20 {
        disk.crash(Loss::Torn, rng.random());
        let extents = open(&disk, &kept).unwrap();
        let mut written = BTreeMap::<u32, Bytes>::new();
        for _ in 0..60 {
            let slot = rng.random_range(0..8);
            match rng.random_range(0..10) {
                0 | 1 => extents.clear(slot),
                2 => drop(extents.flush(|_| Err(ErrorKind::StorageFull.into()))),
                3 | 4 => {
                    let flushed = extents.flush(|changes| {
                        survives(&disk, &kept, rng.random());
                        for (slot, extent) in changes {
                            match extent {
                                Some(extent) => kept.insert(slot, (extent, written[&slot].clone())),
                                None => kept.remove(&slot),
                            };
                        }
                        survives(&disk, &kept, rng.random());
                        Ok(())
                    });
                    flushed.unwrap();
                    for slot in 0..8 {
                        assert_eq!(
                            kept.get(&slot).map(|(extent, _)| *extent),
                            extents.location(slot)
                        );
                    }
                }
                _ => {
                    let mut data = vec![0; rng.random_range(1..3_000)];
                    rng.fill(&mut data[..]);
                    extents.put(slot, &data).unwrap();
                    written.insert(slot, data.into());
                }
            }
            survives(&disk, &kept, rng.random());
        }
    }
}

#[test]
fn gaps_are_merged_and_reused_before_the_file_grows() {
    let mut space = Space::around(vec![30..40, 0..10, 10..20, 42..50]).unwrap();
    assert_eq!(space.take(2), 40, "the smallest gap that fits");
    assert_eq!(space.free(0..10), 0..10);
    assert_eq!(space.take(11), 50);
    assert_eq!(space.free(10..20), 0..30);
    assert_eq!((space.take(25), space.take(5)), (0, 25));
    space.free(42..50);
    assert_eq!((space.free(50..61), space.end()), (42..61, 42));
}

#[test]
fn a_write_to_a_full_disk_changes_nothing() {
    let disk = MemoryDisk::new();
    let extents = open(&disk, &Kept::new()).unwrap();
    extents.put(0, b"before").unwrap();
    disk.fill_after(Some(600));
    assert!(extents.put(0, &[1; 2_000]).is_err());
    assert_eq!(extents.read(0, WHOLE).unwrap().unwrap(), "before");
    assert_eq!(extents.writer.lock().space.end(), SECTOR as u64);
}

#[test]
fn invalid_extents_are_rejected() {
    let disk = MemoryDisk::new();
    open(&disk, &Kept::new())
        .unwrap()
        .put(0, &[1; 2_000])
        .unwrap();
    let error = |offset| {
        let location = |offset| (Extent { offset, len: 1_000 }, Bytes::new());
        let kept = Kept::from([(0, location(0)), (1, location(offset))]);
        open(&disk, &kept).err().unwrap().to_string()
    };
    assert_eq!(error(512), "extent file extents has overlapping slots");
    assert_eq!(
        error(u64::MAX),
        "extent file extents is truncated in slot 1"
    );
}

#[test]
fn no_location_is_kept_after_a_failed_sync() {
    let disk = MemoryDisk::new();
    let extents = open(&disk, &Kept::new()).unwrap();
    extents.put(0, b"dropped by the kernel").unwrap();
    let flush = || extents.flush(|_| panic!("the location was kept"));
    disk.fail_sync_after(Some(0));
    flush().unwrap_err();
    disk.fail_sync_after(None);
    for error in [flush().unwrap_err(), extents.put(1, b"later").unwrap_err()] {
        assert!(
            error.to_string().contains("earlier fsync failed"),
            "{error}"
        );
    }
}
