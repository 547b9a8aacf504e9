use super::*;

#[test]
fn a_snapshot_is_missed_only_within_the_retention() {
    let directory = tempfile::tempdir().unwrap();
    let mut ledger = Ledger::open(directory.path(), Vec::new()).unwrap();
    let names = [1, 2, 3].map(|day| {
        Name::parse(&format!(
            "pintle-2026010{day}T150405.120Z-scheduled-c-m.snapshot"
        ))
        .unwrap()
    });
    for name in &names {
        ledger.add(name.clone(), 2);
    }
    assert!(!ledger.are_last_among(2, &names[2..]));
    assert!(ledger.are_last_among(2, &names[1..]));
    assert!(ledger.are_last_among(5, &names));
}
