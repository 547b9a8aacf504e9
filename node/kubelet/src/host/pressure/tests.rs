use std::time::Duration;

use jiff::Timestamp;

use super::{Kind, Pressures};

#[test]
fn pressure_persists_for_the_transition_period() {
    let at = |second| Timestamp::from_second(second).expect("it is a time");
    let pressures = Pressures::new(Duration::from_secs(300));
    pressures.record(&[Kind::Disk], at(0));
    assert!(pressures.has(Kind::Disk) && !pressures.has(Kind::Memory));
    pressures.record(&[], at(299));
    assert!(pressures.has(Kind::Disk));
    pressures.record(&[], at(300));
    assert!(!pressures.has(Kind::Disk));
}
