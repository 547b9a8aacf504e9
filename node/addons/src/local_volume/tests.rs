//! The work on a node's disk, with real mounts in a mount namespace of each test's own.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::ObjectReference;
use serde_json::Value;

use super::agent::Workers;
use super::objects::PENDING;
use super::record::ReclaimPolicy;
use super::worker::{Shared, Status};
use super::*;

const MIB: u64 = 1 << 20;
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Runs `test` with an agent whose volumes are on a disk of 64 MiB.
fn on_small_disk(test: impl FnOnce(&Shared) + Send) {
    let root = tempfile::tempdir().unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            sys::process::unshare(rustix::thread::UnshareFlags::NEWNS).unwrap();
            let script = "mount --make-rprivate /; mount -t tmpfs -o size=64m disk $0";
            shell(script, root.path());
            let used = root.path().join("used");
            let settings = AgentSettings {
                trash_retention: DAY,
                is_mounted: Arc::new(move |_| used.exists()),
                disk_usage: |_| Ok(0),
            };
            test(&Shared {
                volumes: Volumes::new(root.path().join("volumes")),
                settings,
                statuses: Default::default(),
            });
            sys::mount::detach(root.path()).unwrap();
        });
    });
}

fn shell(script: &str, path: &Path) {
    let output = Command::new("sh").args(["-ec", script]).arg(path).output();
    assert!(output.as_ref().unwrap().status.success(), "{output:?}");
}

/// A bound PV of 16 MiB, after `edit`.
fn pv(name: &str, volume_type: VolumeType, edit: impl FnOnce(&mut Value)) -> Volume {
    let record = Record {
        persistent_volume: name.to_owned(),
        claim: String::new(),
        reclaim_policy: ReclaimPolicy::Delete,
        volume_type,
        size: 16 * MIB,
        storage_class: "local".to_owned(),
        access_modes: Vec::new(),
    };
    let placement = Placement {
        node: "node",
        host_name: "node",
        disk: &Volumes::new("/elsewhere".into()).disk(name),
    };
    let claim = json!({"namespace": "shop", "name": "db", "uid": "1"});
    let claim: ObjectReference = serde_json::from_value(claim).unwrap();
    let mut object = manifest(&record, &placement, &claim);
    edit(&mut object);
    Volume::of(serde_json::from_value(object).unwrap()).unwrap()
}

fn bound(_: &mut Value) {}

fn pending(object: &mut Value) {
    object["metadata"]["annotations"][PENDING] = "true".into();
}

fn released(object: &mut Value) {
    object["status"] = json!({"phase": "Released"});
}

fn sync(agent: &Shared, volume: &Volume) -> Result<Status, VolumeError> {
    agent.sync(volume, false)
}

/// The directory that a pod gets.
fn prepare(agent: &Shared, volume: &Volume) -> Result<PathBuf, VolumeError> {
    let disk = agent.volumes.disk(&volume.directory).lock()?;
    disk.prepare(volume.record.size, agent.is_used(volume))
}

/// Creates a volume with the file `rows`.
fn create(agent: &Shared, name: &str, volume_type: VolumeType) -> (Volume, PathBuf) {
    sync(agent, &pv(name, volume_type, pending)).unwrap();
    let volume = pv(name, volume_type, bound);
    let files = prepare(agent, &volume).unwrap();
    shell("echo rows > $0/rows; sync -f $0", &files);
    (volume, files)
}

fn has_rows(agent: &Shared, volume: &Volume) -> bool {
    fs::read(prepare(agent, volume).unwrap().join("rows")).is_ok_and(|it| it == b"rows\n")
}

fn trashed(agent: &Shared) -> Vec<String> {
    let entries = agent.volumes.trash().list().unwrap();
    entries.into_iter().map(|it| it.name).collect()
}

#[test]
fn a_volume_is_created_only_for_a_pending_pv_and_returns_from_the_trash() {
    for volume_type in [
        VolumeType::Directory,
        VolumeType::Image,
        VolumeType::SparseImage,
    ] {
        on_small_disk(|agent| {
            let volume = pv("a", volume_type, bound);
            assert!(matches!(sync(agent, &volume), Err(VolumeError::Missing(_))));
            assert!(matches!(
                prepare(agent, &volume),
                Err(VolumeError::Missing(_))
            ));
            assert!(!agent.volumes.path().exists());

            create(agent, "a", volume_type);
            let renamed = pv("a", volume_type, |it| it["metadata"]["name"] = "b".into());
            assert!(has_rows(agent, &renamed));

            let (deleted, used) = (
                pv("a", volume_type, released),
                agent.volumes.path().with_file_name("used"),
            );
            fs::write(&used, "").unwrap();
            assert!(matches!(sync(agent, &deleted), Err(VolumeError::Busy(_))));
            fs::remove_file(used).unwrap();
            assert_eq!(sync(agent, &deleted).unwrap().state, Some(State::Deleted));
            assert!(agent.volumes.list().unwrap().is_empty());
            assert_eq!(
                sync(agent, &volume).unwrap().state,
                Some(State::Size(16 * MIB))
            );
            assert!(has_rows(agent, &volume) && trashed(agent).is_empty());
        });
    }
}

#[test]
fn a_sparse_image_of_a2a9516_gets_a_record_and_recovers_from_an_aborted_journal() {
    on_small_disk(|agent| {
        let (volume, files) = create(agent, "a", VolumeType::SparseImage);
        let record = agent.volumes.disk("a").path().join("volume.json");
        fs::remove_file(&record).unwrap();
        let retain = |it: &mut Value| it["spec"]["persistentVolumeReclaimPolicy"] = "Retain".into();
        sync(agent, &pv("a", VolumeType::SparseImage, retain)).unwrap();
        let written: Value = serde_json::from_slice(&fs::read(&record).unwrap()).unwrap();
        assert_eq!(
            [&written["reclaimPolicy"], &written["claim"]],
            ["Retain", "shop/db"]
        );
        assert!(!agent.volumes.is_overcommitted());

        let used = agent.volumes.path().with_file_name("used");
        fs::write(&used, "").unwrap();
        shell("cat /dev/zero > $0 || true", &used);
        assert!(agent.volumes.is_overcommitted());
        shell(
            "for i in 1 2 3 4 5; do mkdir $0/$i && sync -f $0 || true; done",
            &files,
        );
        fs::write(&used, "").unwrap();
        assert!(matches!(
            prepare(agent, &volume),
            Err(VolumeError::ReadOnly(_))
        ));
        assert_eq!(
            sync(agent, &volume).unwrap().problem.unwrap().0,
            "VolumeDamaged"
        );
        fs::remove_file(used).unwrap();
        assert!(has_rows(agent, &volume));
        fs::write(files.join("more"), "rows").unwrap();
        assert_eq!(sync(agent, &volume).unwrap().problem, None);

        fs::write(&record, r#"{"version": 2}"#).unwrap();
        assert!(matches!(
            sync(agent, &volume),
            Err(VolumeError::NewerFormat(_))
        ));
    });
}

#[test]
fn an_image_is_allocated_and_takes_writes_on_a_full_disk() {
    on_small_disk(|agent| {
        let (_, files) = create(agent, "a", VolumeType::Image);
        let resized = |size: &str| {
            pv("a", VolumeType::Image, |it| {
                it["spec"]["capacity"]["storage"] = size.into()
            })
        };
        let refused = sync(agent, &resized("1Gi")).unwrap().problem.unwrap();
        assert!(refused.1.contains("failed to allocate"), "{refused:?}");
        let volume = resized("32Mi");
        assert_eq!(
            sync(agent, &volume).unwrap().state,
            Some(State::Size(32 * MIB))
        );
        assert!(has_rows(agent, &volume));
        let image = fs::metadata(agent.volumes.disk("a").path().join("disk.img")).unwrap();
        assert_eq!([image.len(), image.blocks() * 512], [32 * MIB; 2]);
        let file_system = rustix::fs::statvfs(&files).unwrap();
        assert!(
            file_system.f_ffree >= file_system.f_bfree / 2,
            "too few inodes"
        );

        shell("cat /dev/zero > $0/../other || true", agent.volumes.path());
        shell(
            "head -c 16M /dev/urandom > $0/large; mkdir $0/new; sync -f $0",
            &files,
        );
        assert!(fs::write(files.join("more"), vec![1; 16 << 20]).is_err());
        assert_eq!(sync(agent, &volume).unwrap().problem, None);
        sync(agent, &pv("b", VolumeType::Image, pending)).unwrap_err();
        assert_eq!(agent.volumes.list().unwrap().len(), 1);
        let mut retained = volume;
        retained.record.reclaim_policy = ReclaimPolicy::Retain;
        sync(agent, &retained).unwrap();
        assert_eq!(
            agent.volumes.disk("a").record().unwrap(),
            Some(retained.record)
        );
    });
}

#[test]
fn the_trash_is_emptied_by_age_and_oldest_first_on_a_full_disk() {
    on_small_disk(|agent| {
        let trash = agent.volumes.trash();
        let sweep = |now| {
            trash.remove_leftovers().unwrap();
            trash.expire(&(DAY..Duration::MAX), now, &[]).unwrap();
        };
        for (name, time) in [
            ("old", "20200101T000000.000Z"),
            ("b", "20200102T120000.000Z"),
            ("a", "20200102T130000.000Z"),
        ] {
            let (_, files) = create(agent, name, VolumeType::Directory);
            fs::write(files.join("large"), vec![1; 8 << 20]).unwrap();
            let target = trash.0.join(format!("{name}@{time}"));
            fs::rename(agent.volumes.disk(name).path(), target).unwrap();
        }
        let staged = agent
            .volumes
            .stage(&pv("c", VolumeType::Directory, bound).record)
            .unwrap();
        let now = "2020-01-03T00:00:00Z".parse().unwrap();
        // Nothing expires while a PV needs it.
        let review = agent
            .volumes
            .review([&pv("old", VolumeType::Directory, bound)], "node");
        trash
            .expire(&(DAY..Duration::MAX), now, &review.unwrap().awaited)
            .unwrap();
        assert_eq!(trashed(agent), ["old", "b", "a"]);
        sweep(now);
        assert_eq!(trashed(agent), ["b", "a"]);
        let leftover = Disk::clone(&staged);
        assert!(leftover.path().exists());
        drop(staged);
        sweep(now);
        assert!(!leftover.path().exists());

        // While the PVs are unknown, only a full disk is relieved.
        shell("head -c 45M /dev/zero > $0/../other", agent.volumes.path());
        assert!(space::is_nearly_full(&trash.0));
        assert!(sweeper::purge_oldest(&trash, None).unwrap().is_none());
        shell("cat /dev/zero >> $0/../other || true", agent.volumes.path());
        sweeper::purge_oldest(&trash, None).unwrap();
        assert_eq!(trashed(agent), ["a"]);
        sweeper::purge_oldest(&trash, Some(vec!["a".to_owned()])).unwrap();
        assert_eq!(trashed(agent), ["a"]);
        sweeper::purge_oldest(&trash, Some(Vec::new())).unwrap();
        assert!(trashed(agent).is_empty());
    });
}

#[test]
fn replaced_data_never_stands_in_for_a_missing_volume() {
    on_small_disk(|agent| {
        let (volume, _) = create(agent, "a", VolumeType::Directory);
        let mut old = agent.volumes.disk("a").lock().unwrap();
        assert!(matches!(
            agent.sync(&volume, false),
            Err(VolumeError::Busy(_))
        ));
        // The lock of one volume does not hold up another.
        create(agent, "other", VolumeType::Directory);
        let mut new = agent.volumes.stage(&volume.record).unwrap();
        agent
            .volumes
            .install(&mut new, "a", Some(&mut old))
            .unwrap();
        new.remove().unwrap();
        drop(old);
        assert_eq!(trashed(agent), ["a"]);
        assert!(matches!(sync(agent, &volume), Err(VolumeError::Missing(_))));
    });
}

/// The PV of the directory volume `a` on a node, with a generation and perhaps the node of its newest copy.
fn pv_on(node: &str, generation: u64, newest_copy: Option<&str>) -> Volume {
    pv("a", VolumeType::Directory, |object| {
        let annotations = &mut object["metadata"]["annotations"];
        annotations["pintle.io/node"] = node.into();
        annotations[GENERATION] = generation.to_string().into();
        if let Some(newest_copy) = newest_copy {
            annotations[NEWEST_COPY] = newest_copy.into();
        }
    })
}

#[test]
fn an_outdated_copy_is_not_used_until_it_is_accepted() {
    on_small_disk(|agent| {
        let (restored, _) = create(agent, "a", VolumeType::Directory);
        let is_moved = |volume: &Volume| matches!(sync(agent, volume), Err(VolumeError::Moved { node, .. }) if node == "other");
        assert!(is_moved(&pv_on("node", 1, Some("other"))));
        let raised = sync(agent, &pv_on("node", 1, None));
        assert!(matches!(raised, Err(VolumeError::Outdated { .. })));

        // The copy remembers the move, also in the trash.
        let trash = agent.volumes.trash();
        trash
            .put(&mut agent.volumes.disk("a").lock().unwrap())
            .unwrap();
        let review = agent
            .volumes
            .review([&pv_on("other", 1, None)], "node")
            .unwrap();
        assert!(review.misplaced.is_empty() && review.awaited.is_empty());
        assert!(is_moved(&restored));
        assert!(is_moved(&pv("a", VolumeType::Directory, pending)));
        assert_eq!(trashed(agent), ["a"]);
        assert_eq!(agent.volumes.highest_generation("a").unwrap(), 1);

        let copy = trash.find("a").unwrap().unwrap().disk;
        copy.lock().unwrap().set_generation(2).unwrap();
        sync(agent, &restored).unwrap();
        assert!(has_rows(agent, &restored));
    });
}

#[test]
fn the_newest_copy_is_reported_and_kept_while_its_pv_is_elsewhere() {
    on_small_disk(|agent| {
        create(agent, "a", VolumeType::Directory);
        let disk = agent.volumes.disk("a");
        disk.lock().unwrap().set_generation(1).unwrap();
        let review = |volume: Volume| agent.volumes.review([&volume], "node").unwrap();
        assert_eq!(review(pv_on("node", 0, None)).generations["a"], 1);
        let tied = review(pv_on("other", 1, None)).misplaced;
        assert!(tied[0].1.contains("may be newer"), "{tied:?}");
        assert_eq!(review(pv_on("other", 0, None)).misplaced.len(), 1);
        assert_eq!(review(pv_on("other", 1, Some("node"))).misplaced.len(), 1);
        agent
            .volumes
            .trash()
            .put(&mut disk.lock().unwrap())
            .unwrap();
        assert_eq!(review(pv_on("other", 0, None)).awaited, ["a"]);
    });
}

#[test]
fn a_discarded_copy_does_not_return_by_itself() {
    on_small_disk(|agent| {
        let (volume, _) = create(agent, "a", VolumeType::Directory);
        let disk = agent.volumes.disk("a");
        agent
            .volumes
            .trash()
            .discard(&mut disk.lock().unwrap())
            .unwrap();
        assert!(matches!(
            sync(agent, &volume),
            Err(VolumeError::Deleted { .. })
        ));
        agent.volumes.take_back("a").unwrap();
        assert_eq!(trashed(agent), ["a"]);
    });
}

#[test]
fn a_restore_finds_the_volume_of_a_deleted_claim_in_the_trash() {
    on_small_disk(|agent| {
        let (volume, _) = create(agent, "a", VolumeType::Directory);
        let disk = agent.volumes.disk("a");
        agent
            .volumes
            .trash()
            .put(&mut disk.lock().unwrap())
            .unwrap();
        agent.volumes.take_back("a").unwrap();
        assert!(trashed(agent).is_empty());
        assert!(has_rows(agent, &volume));
    });
}

#[test]
fn a_generation_file_of_version_1_is_read_and_a_newer_one_is_refused() {
    let root = tempfile::tempdir().unwrap();
    let volumes = Volumes::new(root.path().to_owned());
    let disk = volumes.disk("a");
    fs::create_dir(disk.path()).unwrap();
    let file = disk.path().join("generation.json");
    let fixture = r#"{"deleted": true, "generation": 1, "newest": {"generation": 3, "node": "b"}, "version": 1}"#;
    fs::write(&file, fixture).unwrap();
    assert_eq!(disk.generation().unwrap(), 1);
    assert_eq!(volumes.highest_generation("a").unwrap(), 3);
    assert!(disk.lineage().unwrap().is_deleted);
    fs::write(&file, r#"{"version": 2}"#).unwrap();
    assert!(matches!(
        disk.generation(),
        Err(VolumeError::NewerFormat(_))
    ));
}

#[test]
fn an_oversized_volume_is_refused_only_while_its_disk_is_short() {
    on_small_disk(|agent| {
        let (volume, files) = create(agent, "a", VolumeType::Directory);
        let mut agent = agent.clone();
        agent.settings.disk_usage = |path| Ok(fs::metadata(path.join("rows"))?.len().cast_signed());
        let guard = oversize::Guard::new(agent);
        shell("head -c 20M /dev/zero > $0/rows", &files);
        guard.check(&volume).unwrap();
        shell("cat /dev/zero > $0/rows || true", &files);
        assert!(matches!(
            guard.check(&volume),
            Err(VolumeError::FillsDisk { .. })
        ));
        shell(
            "echo > $0/rows; cat /dev/zero > $0/../other || true",
            &files,
        );
        guard.check(&volume).unwrap();
    });
}

#[test]
fn a_pv_of_a2a9516_is_new_only_when_it_has_just_appeared() {
    let now = Timestamp::now();
    let legacy = |age: i64| {
        pv("pvc-1", VolumeType::SparseImage, |it| {
            it["metadata"]["annotations"]
                .as_object_mut()
                .unwrap()
                .remove("pintle.io/volume-type");
            it["metadata"]["creationTimestamp"] =
                (now - SignedDuration::from_secs(age)).to_string().into();
        })
    };
    let mut workers = Workers::new(&[]);
    assert!(workers.is_new(&legacy(1), now) && !workers.is_new(&legacy(1), now));
    assert!(!Workers::new(&[legacy(1)]).is_new(&legacy(1), now));
    assert!(!Workers::new(&[]).is_new(&legacy(3600), now));
}

#[test]
fn a_quota_that_the_disk_cannot_enforce_fails_the_volume_and_keeps_its_files() {
    on_small_disk(|agent| {
        let (plain, _) = create(agent, "a", VolumeType::Directory);
        let limited = pv("a", VolumeType::Directory, |object| {
            object["metadata"]["annotations"][super::QUOTA] = "true".into();
        });
        let (reason, message) = sync(agent, &limited).unwrap().problem.unwrap();
        assert_eq!(reason, "VolumeUnhealthy");
        assert!(message.contains("prjquota"), "{message}");
        assert_eq!(sync(agent, &plain).unwrap().problem, None);
        assert!(has_rows(agent, &plain));
    });
}

#[test]
fn only_xfs_that_enforces_project_quotas_has_them() {
    let table = "40 1 7:0 / /a rw shared:1 - xfs /dev/loop0 rw,inode64,prjquota\n\
                 41 1 7:1 / /b rw - xfs /dev/loop1 rw,usrquota,pqnoenforce\n\
                 42 1 7:2 / /c rw - ext4 /dev/loop2 rw,prjquota\n";
    let found = ["7:0", "7:1", "7:2", "7:3"].map(|it| super::quota::is_enforcing(table, it));
    assert_eq!(found, [true, false, false, false]);
}

#[test]
fn a_class_chooses_a_type_and_nothing_else() {
    let of = |class: Value| provisioner::volume_type(&class);
    assert_eq!(of(json!({})), Ok(VolumeType::Directory));
    assert_eq!(of((CLASS.object)()), Ok(VolumeType::Directory));
    assert_eq!(
        of(json!({"parameters": {"type": "image"}})),
        Ok(VolumeType::Image)
    );
    of(json!({"parameters": {"type": "sparse-image"}})).unwrap_err();
    of(json!({"parameters": {"type": "image", "fsType": "xfs"}})).unwrap_err();
    of(json!({"mountOptions": ["ro"]})).unwrap_err();
}
