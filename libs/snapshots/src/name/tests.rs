use super::Name;

fn name(day: u8, rest: &str) -> Name {
    Name::parse(&format!(
        "pintle-202601{day:02}T150405.120Z-{rest}.snapshot"
    ))
    .unwrap()
}

#[test]
fn only_exact_names_parse() {
    let parsed = name(2, "manual-c-m");
    assert_eq!(parsed.created.to_string(), "2026-01-02T15:04:05.12Z");
    for other in [
        "pintle-20260102T150405.120Z-scheduled-c-m-keep.snapshot",
        "pintle-20260102T150405.120Z-scheduled-c-m.snapshot.bak",
        "pintle-20260102T150405Z-scheduled-c-m.snapshot",
        "pintle-20260102T150405.120Z-weekly-c-m.snapshot",
        "backup.db",
    ] {
        assert_eq!(Name::parse(other), None, "{other}");
    }
}

#[test]
fn retention_selects_only_the_oldest_scheduled_snapshots_of_the_same_server() {
    let own = |day| name(day, "scheduled-c-m");
    let mut names = vec![own(3), own(4), own(5), own(6)];
    names.extend(["manual-c-m", "scheduled-other-m", "scheduled-c-other"].map(|it| name(1, it)));
    assert_eq!(own(6).expired(names.clone(), 2), [own(3), own(4)]);
    assert_eq!(own(6).expired(names.clone(), 4), []);
    // The clock was ahead for the first two.
    let names = vec![own(20), own(21), own(3), own(4)];
    assert_eq!(own(4).expired(names, 2), [own(20), own(21)]);
}

#[test]
fn mutated_names_parse_only_in_their_own_spelling() {
    let seeds = [
        "pintle-20260102T150405.120Z-scheduled-00000000000000c1-00000000000000a7.snapshot",
        "pintle-20281231T235959.999Z-manual-c-m.snapshot",
    ];
    assert!(seeds.iter().all(|it| Name::parse(it).is_some()));
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        let text = String::from_utf8_lossy(bytes).into_owned();
        if let Some(parsed) = Name::parse(&text) {
            assert_eq!(parsed.to_string(), text);
        }
    });
}
