mod formats;

use super::*;

fn name(day: u8, kind: &str) -> Name {
    Name::parse(&format!(
        "pintle-202601{day:02}T000000.000Z-{kind}-c-m.snapshot"
    ))
    .unwrap()
}

fn backup(day: u8, kind: &str) -> Backup {
    let snapshot = name(day, kind);
    let listed = Listed {
        id: day.to_string(),
        time: snapshot.created,
        hostname: "one".to_owned(),
        tags: tags("images/one", &[], &snapshot, day.into(), &Content::Images),
    };
    Backup::of("images/one", listed).unwrap()
}

#[test]
fn failing_backups_do_not_age_out_the_last_good_ones() {
    let backups = [
        backup(1, "manual"),
        backup(2, "scheduled"),
        backup(3, "scheduled"),
        backup(4, "scheduled"),
    ];
    let taken = |last| Taken {
        names: (2..=last).map(|day| name(day, "scheduled")).collect(),
        retention: 2,
    };
    let ids = |last, unused_since: Option<u8>| {
        let since = unused_since.map(|day| name(day, "scheduled"));
        Vec::from_iter(
            expired(&backups, &taken(last), since.as_ref())
                .iter()
                .map(|it| it.id.clone()),
        )
    };
    assert_eq!(ids(9, None), ["2"]);
    assert_eq!(ids(9, Some(8)), ["2"]);
    assert_eq!(ids(9, Some(7)), ["4", "3", "2"]);
}

#[test]
fn a_snapshot_gets_the_first_backup_that_is_not_older() {
    let backups = [backup(2, "scheduled"), backup(4, "manual")];
    let chosen = |day| {
        for_time(&backups, name(day, "manual").created)
            .unwrap()
            .id
            .clone()
    };
    assert_eq!([1, 2, 3, 5].map(chosen), ["2", "2", "4", "4"]);
    let mut record = ClusterRecord::default();
    record.epoch = backups[1].epoch;
    assert_eq!(of_history(backups.into(), &record).len(), 1);
}

#[test]
fn a_backup_from_another_repository_is_ignored() {
    let snapshot = name(1, "manual");
    let tags = tags("volumes/other", &[], &snapshot, 0, &Content::Images);
    let listed = Listed {
        id: "1".to_owned(),
        time: snapshot.created,
        hostname: String::new(),
        tags,
    };
    assert!(Backup::of("volumes/own", listed).is_none());
}
