//! `pintle status` judges backups by their outcome.

use super::*;

#[track_caller]
fn await_problem(server: &Machine, expected: &str) {
    harness::wait_for(
        expected,
        || server.printed_status(),
        |it| it.contains(expected),
    );
    assert!(server.try_pintle(&["status"]).is_err());
}

mod long {
    use super::*;

    #[test]
    fn damage_is_reported_and_the_next_backup_is_complete() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let path = |name: &str| network.directory().join(name).display().to_string();
        fs::write(path("password"), "right").unwrap();
        let settings = format!(
            "snapshot-dir: {}\nvolume-backup-password-file: {}\nsnapshot-interval: 0\n",
            path("backups"),
            path("password")
        );
        fs::write(path("backups.yaml"), settings).unwrap();
        let config = format!("--config={}", path("backups.yaml"));
        let mut server = network.machine("server", 0);
        server.start(&["up", &config]);
        server.import_image();
        apply_database(&server);
        let digest = shell(
            &server,
            "head -c 3000000 /dev/urandom > /a/photo; touch -d 2020-01-01 /a/photo; md5sum /a/photo",
        );
        server.kubectl("annotate pvc b-db-0 pintle.io/backup=false");
        await_problem(&server, "default/a-db-0: the volume has no backup");
        server.pintle(&["snapshot", "save"]);
        server.pintle(&["status"]);
        // Release 0.1.3 noted no backup in the PV.
        server.kubectl("annotate pv --all pintle.io/last-backup- pintle.io/last-backup-place-");
        server.stop();
        server.respawn();
        wait_until(|| server.try_pintle(&["status"]).is_ok());
        let repository = repository(&server, "default/a-db-0");
        let largest_pack = || {
            let folders = fs::read_dir(repository.join("data")).unwrap();
            let packs = folders.flat_map(|it| fs::read_dir(it.unwrap().path()).unwrap());
            packs
                .map(Result::unwrap)
                .max_by_key(|it| it.metadata().unwrap().len())
                .unwrap()
                .path()
        };

        // Only reading finds this, and only a listing is needed for a lost file.
        let pack = largest_pack();
        fs::write(&pack, vec![0; fs::read(&pack).unwrap().len()]).unwrap();
        refused(&server, &["snapshot", "verify"], "lost or corrupt");
        await_problem(&server, "lost or corrupt: run `pintle snapshot save`");
        server.pintle(&["snapshot", "save"]);
        server.pintle(&["status"]);
        fs::remove_file(largest_pack()).unwrap();
        server.pintle(&["snapshot", "save"]);
        let intact = fs::read(repository.join("config")).unwrap();
        fs::write(repository.join("config"), vec![0; intact.len()]).unwrap();
        server.stop();
        server.respawn();
        wait_until(|| fs::read(repository.join("config")).unwrap() == intact);
        wait_until(|| server.try_pintle(&["snapshot", "verify"]).is_ok());
        server.kubectl("scale statefulset db --replicas=0");
        wait_until(|| !server.pintle(&["volume", "list"]).contains("InUse"));
        server.pintle(&["snapshot", "restore-volume", "default/a-db-0", "--replace"]);
        server.kubectl("scale statefulset db --replicas=1");
        assert_eq!(shell(&server, "md5sum /a/photo"), digest);

        let new = network.machine("new", 1);
        let listed = new.pintle(&["snapshot", "list", "--volumes", &config]);
        assert!(listed.contains("default/a-db-0"), "{listed}");
        fs::remove_dir_all(path("backups/restic")).unwrap();
        await_problem(&server, "is gone: run `pintle snapshot save`");
        server.pintle(&["snapshot", "save"]);
        server.pintle(&["status"]);
    }

    #[test]
    fn a_local_pv_of_the_users_returns_on_a_new_machine_before_its_pod_starts() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let path = |name: &str| network.directory().join(name).display().to_string();
        fs::write(path("password"), "right").unwrap();
        let mount = |point: &str| {
            harness::netns::script(&format!("mkdir -p {point}; mount -t tmpfs none {point}"))
                .unwrap()
        };
        fs::create_dir(path("disk")).unwrap();
        let password = format!("--volume-backup-password-file={}", path("password"));
        let directory = format!("--snapshot-dir={}", path("backups"));
        let mut old = network.machine("old", 0);
        old.start(&["up", &password, &directory, "--snapshot-interval=0"]);
        old.import_image();
        let volume = |claim: &str, source: &str| {
            format!("---
{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: {claim}}}, spec: {{{source}, storageClassName: local,
  capacity: {{storage: 64Mi}}, accessModes: [ReadWriteOnce], claimRef: {{namespace: default, name: {claim}}}}}}}
")
        };
        let on_old = "nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [old]}]}]}}";
        old.apply(&volume(
            "a-db-0",
            &format!("local: {{path: {}}}, {on_old}", path("disk")),
        ));
        old.apply(&volume("remote", "nfs: {server: nfs.invalid, path: /}"));
        old.apply("---\n{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: remote}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}}");
        apply_database(&old);
        shell(&old, "echo kept > /a/file; chown 7:8 /a; chmod 750 /a");
        await_problem(&old, "default/remote: Pintle cannot back the volume up");
        old.kubectl("annotate pvc remote b-db-0 pintle.io/backup=false");
        let saved = old.pintle(&["snapshot", "save"]);
        assert!(saved.contains("backed up default/a-db-0"), "{saved}");
        old.pintle(&["status"]);
        mount(&path("disk/inner"));
        refused(&old, &["snapshot", "save"], "would lack the file system");
        sys::mount::detach(path("disk/inner").as_ref()).unwrap();
        fs::remove_dir(path("disk/inner")).unwrap();

        shell(&old, "echo later > /a/file");
        let restore = ["snapshot", "restore-volume", "default/a-db-0", "--replace"];
        refused(&old, &restore[..3], "pass --replace");
        refused(&old, &restore, "a pod uses");
        old.kubectl("scale statefulset db --replicas=0");
        let restored = harness::wait_for_ok("the end of the pod", || old.try_pintle(&restore));
        assert!(restored.contains(".pintle-restore-replaced-"), "{restored}");
        old.kubectl("scale statefulset db --replicas=1");
        assert_eq!(
            shell(&old, "cat /a/file /a/.pintle-restore-replaced-*/file"),
            "kept\nlater"
        );
        old.kubectl("annotate pvc b-db-0 pintle.io/backup-");
        let saved = old.pintle(&["snapshot", "save"]);
        let name = saved.lines().next().unwrap().rsplit('/').next().unwrap();
        drop(old);

        // The new disk is mounted, and has a stray file.
        fs::remove_dir_all(path("disk")).unwrap();
        mount(&path("disk"));
        fs::create_dir(path("disk/lost+found")).unwrap();
        fs::write(path("disk/.keep"), "").unwrap();
        let mut new = network.machine("new", 1);
        new.pintle(&[
            "snapshot",
            "restore",
            name,
            &directory,
            &password,
            "--replace-node=old=new",
        ]);
        new.start(&["up", "--snapshot-interval=0"]);
        new.kubectl("delete pod db-0 --force --ignore-not-found");
        await_problem(&new, "has files that may not be the volume's");
        fs::remove_file(path("disk/.keep")).unwrap();
        assert_eq!(
            shell(&new, "cat /a/file; stat -c %a:%u:%g /a; ls -A /a"),
            "kept\n750:7:8\nfile\nlost+found"
        );
        wait_until(|| new.try_pintle(&["status"]).is_ok());
        new.pintle(&["snapshot", "take-over"]);
        sys::mount::detach(path("disk").as_ref()).unwrap();
        refused(&new, &["snapshot", "save"], "no disk is mounted at");
    }

    #[test]
    fn another_server_goes_on_with_the_backups_until_they_are_turned_off() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let [mut heir, mut first] = ["heir", "first"].map(|it| network.machine(it, 0));
        fs::write(first.directory().join("password"), "right").unwrap();
        heir.start(&["up", "--snapshot-interval=30s"]);
        heir.import_image();
        apply_database(&heir);
        shell(&heir, "true");
        let token = heir.pintle(&["token", "create", "--role=server"]);
        first.start(&[
            "join",
            "--token",
            token.trim(),
            "--volume-backup-password-file=password",
            "--snapshot-interval=30s",
            "--snapshot-dir=backups",
        ]);
        let places =
            "get pv -o jsonpath={.items[*].metadata.annotations.pintle\\.io/last-backup-place}";
        let await_backups = |heir: &Machine, server: &str| {
            let are_there = |it: &Result<String, String>| {
                it.as_ref()
                    .is_ok_and(|it| it.matches(&format!("{server}:/")).count() == 2)
            };
            harness::wait_for(server, || heir.try_kubectl(places), are_there).unwrap();
        };
        await_backups(&heir, "first");
        wait_until(|| heir.try_pintle(&["server", "remove", "first"]).is_ok());
        drop(first);
        await_backups(&heir, "heir");
        let password = heir.data_dir().join("pintle.backup-secrets/password");
        assert_eq!(fs::read_to_string(password).unwrap(), "right");

        // As after a restore without the password.
        heir.stop();
        fs::remove_file(heir.data_dir().join("pintle.volume-backups")).unwrap();
        fs::remove_file(heir.data_dir().join("store/member/pintle.backup-key")).unwrap();
        heir.start(&["up"]);
        await_problem(&heir, "no server backs volumes up any more");
        heir.stop();
        heir.start(&["up", "--no-volume-backup"]);
        wait_until(|| {
            heir.printed_status()
                .contains("no server has --volume-backup-password-file")
        });
    }

    #[test]
    fn a_volume_outlasts_the_server_that_held_it_and_was_told_to_back_it_up() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let [mut lost, mut deputy] = ["lost", "deputy"].map(|it| network.machine(it, 0));
        fs::write(lost.directory().join("password"), "right").unwrap();
        let schedule = "--snapshot-interval=30s";
        lost.start(&["up", schedule, "--volume-backup-password-file=password"]);
        lost.import_image();
        apply_database(&lost);
        shell(&lost, "echo kept > /a/file");
        deputy.start(&["join", "--token", &lost.token("server"), schedule]);
        deputy.import_image();
        let list = ["snapshot", "list", "--volumes"];
        let has_backup = || {
            deputy
                .try_pintle(&list)
                .is_ok_and(|it| it.contains("a-db-0"))
        };
        wait_until(has_backup);

        // Whichever schedule has run last, the other server does not pass its own backup off as the last one.
        let restore = ["snapshot", "restore-volume", "default/a-db-0"];
        wait_until(|| {
            let refusal = deputy.try_pintle(&restore).unwrap_err();
            refusal.contains("on server lost: run this command there, or pass --backup ")
        });

        // Turning the backups off ends the deputy's too.
        let policy = deputy.data_dir().join("pintle.volume-backups");
        lost.stop();
        lost.start(&["up", "--no-volume-backup"]);
        wait_until(|| !policy.exists());
        lost.stop();
        lost.start(&["up", "--volume-backup-password-file=password"]);
        wait_until(has_backup);

        lost.pintle(&["snapshot", "save", "--no-volumes"]);
        wait_until(|| deputy.try_pintle(&["server", "remove", "lost"]).is_ok());
        lost.wait();
        let purged = lost.pintle(&["down", "--purge", "--delete-volumes"]);
        assert!(purged.contains("kept unencrypted snapshots"), "{purged}");
        let kept = fs::read_dir(lost.data_dir().join("snapshots")).unwrap();
        let kept = Vec::from_iter(kept.map(|it| it.unwrap().file_name().into_string().unwrap()));
        assert!(
            !kept.iter().any(|it| it.contains("-scheduled-")),
            "{kept:?}"
        );
        assert!(kept.iter().any(|it| it.contains("-manual-")), "{kept:?}");
        drop(lost);

        deputy.kubectl("scale statefulset db --replicas=0");
        deputy.kubectl("delete pod db-0 --force --ignore-not-found");
        for claim in ["default/a-db-0", "default/b-db-0"] {
            let restore = ["snapshot", "restore-volume", claim, "--node=deputy"];
            harness::wait_for_ok(claim, || deputy.try_pintle(&restore));
        }
        deputy.kubectl("scale statefulset db --replicas=1");
        assert_eq!(shell(&deputy, "cat /a/file"), "kept");
        wait_until(|| !fs::read_to_string(&policy).unwrap().contains("isDeputy"));
    }

    #[test]
    fn a_cluster_in_an_awkward_directory_is_backed_up_and_restored() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let awkward = |name: &str| format!("-{name} 'a\" ?b=%20 #c:d,$e\\\nf");
        let outside = |name: &str| network.directory().join(awkward(name));
        fs::write(outside("password"), "right").unwrap();
        let backups = [
            format!("--snapshot-dir={}", outside("backups").display()),
            format!(
                "--volume-backup-password-file={}",
                outside("password").display()
            ),
        ];
        let [old, new] = ["old", "new"].map(|it| format!("--data-dir={}", awkward(it)));
        let mut server = network.machine("server", 0);
        // The harness's own commands go by this link.
        let use_directory = |server: &Machine, name: &str| {
            drop(fs::remove_file(server.data_dir()));
            std::os::unix::fs::symlink(awkward(name), server.data_dir()).unwrap();
        };
        let paste = |server: &Machine, text: &str, start: &str| {
            let command = &text[text.find(start).expect(text)..];
            let command = command.split(['`', '\n']).next().unwrap();
            let mut bash = server.command("bash");
            let script = format!("cd /; pintle() {{ \"$0\" \"$@\"; }}; {command}");
            bash.args(["-c", &script]).arg(&server.program);
            result(output(&mut bash, DEADLINE).unwrap()).unwrap()
        };
        use_directory(&server, "old");
        server.start(&[
            "up",
            &old,
            &backups[0],
            &backups[1],
            "--snapshot-interval=0",
        ]);
        server.import_image();
        apply_database(&server);
        shell(&server, "echo one > /a/file; echo two > /b/file");
        let saved = server.pintle(&["snapshot", "save", &old]);
        let name = saved
            .lines()
            .find(|it| it.ends_with(".snapshot"))
            .expect(&saved);
        let name = name.rsplit('/').next().unwrap();
        server.pintle(&["status", &old]);
        let unknown = server.try_pintle(&["token", "revoke", "abcdef", &old]);
        paste(
            &server,
            &unknown.unwrap_err(),
            "pintle token list --data-dir",
        );

        let refusal = server.try_pintle(&["up", "--data-dir=other"]).unwrap_err();
        paste(&server, &refusal, "pintle down --data-dir");
        assert!(server.wait());
        let restored =
            server.pintle(&["snapshot", "restore", name, &new, &backups[0], &backups[1]]);
        let start = restored
            .split('`')
            .find(|it| it.starts_with("pintle up"))
            .expect(&restored);
        use_directory(&server, "new");
        let pintle = std::mem::replace(&mut server.program, "bash".into());
        let script = format!("cd /; exec \"$0\" {}", &start["pintle ".len()..]);
        server.start(&["-c", &script, pintle.to_str().unwrap()]);
        server.program = pintle;
        assert_eq!(shell(&server, "cat /a/file /b/file"), "one\ntwo");
    }
}
