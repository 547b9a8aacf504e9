use serde_json::json;

use super::*;
use crate::state::cluster_record::ServerRecord;

const NOW: &str = "2030-01-10T00:00:00Z";

/// The verdict on a bound `local` PV, which is a day old, in a cluster with hourly backups, after a change to both.
fn verdict(change: impl FnOnce(&mut Value, &mut ClusterRecord)) -> Verdict {
    let host = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": ["one"]});
    let mut volume = json!({
        "metadata": {"name": "disk", "creationTimestamp": "2030-01-09T00:00:00Z", "annotations": {
            LAST_BACKUP: "2030-01-09T22:30:00Z", PLACE: "s3://bucket/restic",
        }},
        "spec": {
            "local": {"path": "/disk"},
            "claimRef": {"namespace": "shop", "name": "db", "uid": "1"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [host]}]}},
        },
        "status": {"phase": "Bound"},
    });
    let mut record: ClusterRecord =
        serde_json::from_str(include_str!("../../../state/cluster_record/record-1.json")).unwrap();
    set_interval(&mut record, 3600);
    change(&mut volume, &mut record);
    let node =
        |name| json!({"metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}}});
    let judge = Judge {
        record: &record,
        excluded: ["excluded"].into(),
        nodes: decode(["one", "two"].map(node)),
        now: NOW.parse().unwrap(),
    };
    judge
        .volume(&serde_json::from_value(volume).unwrap())
        .unwrap()
        .verdict
}

fn set_interval(record: &mut ClusterRecord, seconds: u64) {
    for server in record.servers.values_mut() {
        server.snapshots = json!({"interval": {"secs": seconds, "nanos": 0}});
        server.portable_arguments.clear();
    }
}

fn annotated(key: &str, value: &str) -> Verdict {
    verdict(|volume, _| volume["metadata"]["annotations"][key] = value.into())
}

#[test]
fn the_backup_of_another_server_counts_when_the_last_one_is_lost() {
    let after = |places: &[&str], damage: Option<&str>| {
        verdict(|volume, _| {
            let mut all = Map::new();
            for place in places {
                all.extend(damage.map(|it| (DAMAGE.to_owned(), it.into())));
                note(&mut all, "2030-01-09T23:00:00Z", place);
            }
            volume["metadata"]["annotations"] = all.into();
        })
    };
    let (places, lost) = (
        ["one:/a", "gone:/a", "gone:/a"],
        Verdict::Lost("gone".to_owned()),
    );
    assert_eq!(after(&places, None), Verdict::Current);
    assert_eq!(after(&places[1..], None), lost);
    assert_eq!(after(&places, Some("corrupt")), lost);
}

#[test]
fn a_backup_beside_its_volume_needs_a_recent_one_on_another_server() {
    let with_other = |spare: Option<&str>, change: fn(&mut ServerRecord, &mut ServerRecord)| {
        verdict(|volume, record| {
            let own = record.servers.values_mut().next().unwrap();
            let mut other = own.clone();
            (other.name, other.backup_key) = ("two".to_owned(), Some("key".to_owned()));
            (other.backs_up_volumes, other.is_deputy) = (spare.is_some(), spare.is_some());
            change(own, &mut other);
            record.servers.insert("other".to_owned(), other);
            let mut all = Map::new();
            spare.inspect(|time| note(&mut all, time, "two:/a"));
            note(&mut all, NOW, "one:/a");
            volume["metadata"]["annotations"] = all.into();
        })
    };
    let alone = Verdict::SameMachine("one".to_owned());
    assert_eq!(with_other(Some(NOW), |_, _| {}), Verdict::Current);
    assert_eq!(
        with_other(Some("2030-01-09T00:00:00Z"), |_, _| {}),
        Verdict::StaleDeputy("two".to_owned())
    );
    assert_eq!(with_other(None, |_, _| {}), Verdict::AwaitsDeputy);
    assert_eq!(
        with_other(None, |_, other| other.lacks_restic = true),
        alone
    );
    assert_eq!(
        with_other(None, |_, other| other.snapshots["interval"]["secs"] =
            0.into()),
        alone
    );
    assert_eq!(
        with_other(None, |_, other| other.backup_key = None),
        Verdict::Current
    );
    assert_eq!(
        with_other(None, |own, _| own.snapshots["snapshotDir"] = "/mnt".into()),
        Verdict::Current
    );
}

#[test]
fn a_backup_is_judged_by_its_age_place_and_damage() {
    assert_eq!(verdict(|_, _| {}), Verdict::Current);
    assert_eq!(
        annotated(LAST_BACKUP, "2030-01-09T21:50:00Z"),
        Verdict::Stale
    );
    assert_eq!(
        annotated(LAST_BACKUP, "2030-01-10T01:00:00Z"),
        Verdict::Future
    );
    assert_eq!(
        annotated(PLACE, "gone:/backups"),
        Verdict::Lost("gone".to_owned())
    );
    assert_eq!(
        annotated(DAMAGE, "lost"),
        Verdict::Damaged("lost".to_owned())
    );
    assert_eq!(annotated(AWAITS_RESTORE, "true"), Verdict::AwaitsRestore);
}

#[test]
fn only_a_new_volume_with_a_schedule_may_lack_a_backup() {
    let without = |created: &str, interval| {
        verdict(|volume, record| {
            volume["metadata"] = json!({"name": "disk", "creationTimestamp": created});
            set_interval(record, interval);
        })
    };
    assert_eq!(without("2030-01-09T23:50:00Z", 3600), Verdict::Pending);
    assert_eq!(without("2030-01-09T23:40:00Z", 3600), Verdict::Missing);
    assert_eq!(without(NOW, 0), Verdict::Missing);
}

#[test]
fn the_wish_for_backups_outlasts_their_server() {
    assert_eq!(verdict(|_, record| record.servers.clear()), Verdict::Off);
    let restored = verdict(|_, record| {
        *record = record.clone().succeeding(None);
        record.servers.clear();
    });
    assert_eq!(restored, Verdict::NoServer);
}

#[test]
fn a_volume_out_of_reach_is_a_problem_until_it_is_left_out() {
    for (source, cause) in [
        (
            json!({"csi": {"driver": "d", "volumeHandle": "h"}}),
            Unsupported::Csi("d".to_owned()),
        ),
        (
            json!({"nfs": {"server": "s", "path": "/"}}),
            Unsupported::Remote,
        ),
        (json!({"hostPath": {"path": "/a"}}), Unsupported::NoNode),
        (
            json!({"hostPath": {"path": "/a", "type": "Socket"}}),
            Unsupported::NoDirectory,
        ),
        (
            json!({"local": {"path": "/dev/a"}, "volumeMode": "Block"}),
            Unsupported::NoDirectory,
        ),
    ] {
        assert_eq!(
            verdict(|it, _| it["spec"] = source.clone()),
            Verdict::Unsupported(cause)
        );
        let left_out = verdict(|it, _| {
            it["spec"] = source;
            it["spec"]["claimRef"] = json!({"uid": "excluded"});
        });
        assert_eq!(left_out, Verdict::LeftOut);
    }
}
