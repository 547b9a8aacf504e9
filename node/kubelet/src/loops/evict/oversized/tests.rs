use std::time::Instant;

use super::*;
use crate::base::pods::VolumeUsage;
use crate::base::thresholds::{Amount, Signal};
use crate::loops::evict::signals::Level;

#[test]
fn small_pods_are_spared_only_if_the_excess_accounts_for_the_pressure() {
    let breach = Breach {
        signal: Signal::NodeBytes,
        is_soft: false,
        threshold: Amount::Quantity(1000, Format::BinarySi),
        level: Level {
            available: 700,
            capacity: 5000,
        },
        since: Instant::now(),
        is_due: true,
    };
    let volume = |used| OversizedVolume {
        name: "a".to_owned(),
        usage: VolumeUsage { used, capacity: 50 },
        is_disk_nearly_full: false,
    };
    assert_eq!(min_usage(&[], &breach), 0);
    assert_eq!(min_usage(&[volume(349)], &breach), 0);
    assert_eq!(min_usage(&[volume(350)], &breach), 100);
    assert_eq!(min_usage(&[volume(200), volume(200)], &breach), 100);
}
