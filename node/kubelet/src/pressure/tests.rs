use jiff::Timestamp;

use super::{Free, Kind, Pressures};
use crate::thresholds::Thresholds;

const PLENTY: Free = Free {
    memory: 1 << 30,
    disk: (50, 100),
    files: (50, 100),
    processes: (50, 100),
};

#[test]
fn thresholds() {
    for (free, expected) in [
        (PLENTY, &[][..]),
        (
            Free {
                memory: (100 << 20) - 1,
                ..PLENTY
            },
            &[Kind::Memory],
        ),
        (
            Free {
                disk: (9, 100),
                ..PLENTY
            },
            &[Kind::Disk],
        ),
        (
            Free {
                disk: (10, 100),
                ..PLENTY
            },
            &[],
        ),
        (
            Free {
                files: (4, 100),
                ..PLENTY
            },
            &[Kind::Disk],
        ),
        (
            Free {
                files: (0, 0),
                ..PLENTY
            },
            &[],
        ),
        (
            Free {
                processes: (4, 100),
                ..PLENTY
            },
            &[Kind::Processes],
        ),
    ] {
        assert_eq!(
            free.below_thresholds(&Thresholds::default()),
            expected,
            "{free:?}"
        );
    }
}

#[test]
fn pressure_persists_for_the_transition_period() {
    let at = |second| Timestamp::from_second(second).expect("it is a time");
    let pressures = Pressures::default();
    pressures.record(&[Kind::Disk], at(0));
    assert!(pressures.has(Kind::Disk) && !pressures.has(Kind::Memory));
    pressures.record(&[], at(299));
    assert!(pressures.has(Kind::Disk));
    pressures.record(&[], at(300));
    assert!(!pressures.has(Kind::Disk));
}
