use super::*;

#[test]
fn soft_thresholds_have_a_grace_period_and_minimum_reclaim_applies() {
    let signal = Signal::NodeBytes;
    let policy = Policy {
        hard: [(signal, "100".parse().unwrap())].into(),
        soft: [(signal, ("20.5%".parse().unwrap(), Duration::from_secs(60)))].into(),
        minimum_reclaim: [(signal, "50".parse().unwrap())].into(),
        ..Policy::default()
    };
    let (start, mut monitor) = (Instant::now(), Monitor::default());
    for (second, available, expected) in [
        (0, 205, "none"),
        (10, 204, "condition"),
        (60, 205, "none"),
        (70, 204, "condition"),
        (129, 100, "condition"),
        (130, 204, "soft"),
        (140, 99, "hard"),
        (150, 149, "hard"),
        (160, 150, "soft"),
        (170, 254, "soft"),
        (180, 255, "none"),
        (190, 254, "none"),
    ] {
        let levels = [(
            signal,
            Level {
                available,
                capacity: 1000,
            },
        )]
        .into();
        monitor.update(&policy, &levels, start + Duration::from_secs(second));
        let found = match monitor.most_urgent() {
            Some(breach) if breach.is_soft => "soft",
            Some(_) => "hard",
            None if monitor.breaches().count() > 0 => "condition",
            None => "none",
        };
        assert_eq!(found, expected, "at {second}");
    }
}

#[test]
fn memory_comes_first_and_its_threshold_covers_allocatable_memory() {
    let policy = Policy {
        hard: Policy::default_hard(),
        ..Policy::default()
    };
    let empty = Level {
        available: 0,
        capacity: 1000,
    };
    let levels = [
        (Signal::ImageBytes, empty),
        (Signal::AllocatableMemory, empty),
    ];
    let mut monitor = Monitor::default();
    monitor.update(&policy, &levels.into(), Instant::now());
    assert_eq!(monitor.breaches().count(), 2);
    assert_eq!(
        monitor.most_urgent().unwrap().signal,
        Signal::AllocatableMemory
    );
}
