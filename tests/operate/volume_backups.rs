//! Backups of volumes and images with restic. PostgreSQL and a real S3 server are in the drills.

mod outcome;

use std::fs;
use std::path::{Path, PathBuf};

use harness::machines::{IMAGE, Machine, Network, result};
use harness::{DEADLINE, Process, output, wait_until};
use serde_json::Value;

/// Counts in two volumes. At any moment the first is at most one line ahead.
const COUNTING: &str =
    "n=0; while usleep 2000; do n=$((n + 1)); echo $n >> /a/count; echo $n >> /b/count; done";

/// Applies the StatefulSet `db`, with a directory at /a and an image at /b.
fn apply_database(server: &Machine) {
    let claim = |name: &str, class: &str| {
        format!(
            "{{metadata: {{name: {name}}}, spec: {{storageClassName: {class}, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 64Mi}}}}}}}}"
        )
    };
    server.apply(&format!(
        "---
{{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {{name: image}}, provisioner: pintle.io/local,
  volumeBindingMode: WaitForFirstConsumer, parameters: {{type: image}}}}
---
{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db}}, spec: {{
  selector: {{matchLabels: {{app: db}}}}, volumeClaimTemplates: [{}, {}],
  template: {{metadata: {{labels: {{app: db}}}}, spec: {{terminationGracePeriodSeconds: 0, containers: [{{
    name: main, image: '{IMAGE}', command: [sleep, '3600'],
    volumeMounts: [{{name: a, mountPath: /a}}, {{name: b, mountPath: /b}}]}}]}}}}}}}}",
        claim("a", "local"),
        claim("b", "image")
    ));
}

fn try_shell(server: &Machine, script: &str) -> Result<String, String> {
    let mut kubectl = server.command(harness::peers::kubectl().unwrap());
    result(
        output(
            kubectl.args(["exec", "db-0", "--", "sh", "-c", script]),
            DEADLINE,
        )
        .unwrap(),
    )
}

/// Runs a script in the pod, as soon as that runs.
fn shell(server: &Machine, script: &str) -> String {
    wait_until(|| try_shell(server, "true").is_ok());
    try_shell(server, script).unwrap().trim().to_owned()
}

#[track_caller]
fn refused(machine: &Machine, arguments: &[&str], expected: &str) {
    let error = machine.try_pintle(arguments).unwrap_err();
    assert!(error.contains(expected), "{error}");
}

/// The repository of the claim's last backup.
fn repository(server: &Machine, claim: &str) -> PathBuf {
    let listed = server.pintle(&["snapshot", "list", "--volumes", "-o", "json"]);
    let backups: Vec<Value> = serde_json::from_str(&listed).unwrap();
    backups.iter().rfind(|it| it["of"] == claim).unwrap()["repository"]
        .as_str()
        .unwrap()
        .into()
}

fn a_pack(repository: &Path) -> PathBuf {
    let folders = fs::read_dir(repository.join("data")).unwrap();
    folders
        .flat_map(|it| fs::read_dir(it.unwrap().path()).unwrap())
        .next()
        .unwrap()
        .unwrap()
        .path()
}

/// Whether a pod of the machine is frozen, or being frozen.
fn has_paused_pod(machine: &Machine) -> bool {
    let id = machine.node_id();
    let files = format!(
        "/sys/fs/cgroup/pintle-{id}/kubepods/*/pod*/cgroup.freeze /sys/fs/cgroup/freezer/pintle-{id}/kubepods/*/pod*/freezer.state"
    );
    let states = harness::netns::script(&format!("cat {files} 2>/dev/null || true")).unwrap();
    states.lines().any(|it| it != "0" && it != "THAWED")
}

mod long {
    use super::*;

    #[test]
    fn volumes_and_images_return_on_a_new_machine_as_of_one_moment() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let path = |name: &str| network.directory().join(name).display().to_string();
        fs::write(path("password"), "right\n").unwrap();
        fs::write(path("wrong"), "wrong\n").unwrap();
        let [password, wrong, absent] = ["password", "wrong", "absent"]
            .map(|it| format!("--volume-backup-password-file={}", path(it)));
        let directory = format!("--snapshot-dir={}", path("backups"));
        let mut old = network.machine("old", 0);
        refused(&old, &["up", &absent], "failed to read");
        crate::history::set_keys(
            &old,
            "secrets, persistentvolumes, persistentvolumeclaims",
            &["only"],
        );
        old.start(&["up", &password, &directory, "--snapshot-interval=0"]);
        old.import_image();
        apply_database(&old);
        shell(
            &old,
            "mkdir -m 700 /a/own; echo kept > /a/own/file; chown -R 7:8 /a/own; ln -s /etc/hostname /a/link",
        );
        shell(&old, &format!("({COUNTING}) > /dev/null 2>&1 &"));

        let saved = old.pintle(&["snapshot", "save"]);
        assert_eq!(saved.matches("backed up ").count(), 3, "{saved}");
        assert!(!has_paused_pod(&old));
        let name = saved.lines().next().unwrap().rsplit('/').next().unwrap();
        let status: Value = serde_json::from_str(&old.pintle(&["status", "-o", "json"])).unwrap();
        assert!(status["volumes"][1]["lastBackup"].is_string(), "{status}");
        assert_eq!(
            old.pintle(&["snapshot", "verify"])
                .matches(" is intact")
                .count(),
            4
        );
        refused(
            &old,
            &["snapshot", "save", &wrong, "elsewhere"],
            "the password does not open",
        );
        let repository = repository(&old, "default/a-db-0");
        let mut restic = old.command("restic");
        restic
            .args(["--no-cache", "--password-file", &path("password"), "--repo"])
            .arg(&repository);
        let dumped =
            result(output(restic.args(["dump", "latest", "/data/own/file"]), DEADLINE).unwrap());
        assert_eq!(dumped.unwrap(), "kept\n");
        let pack = a_pack(&repository);
        let intact = fs::read(&pack).unwrap();
        fs::write(&pack, vec![0; intact.len()]).unwrap();
        refused(&old, &["snapshot", "verify"], "default/a-db-0");
        fs::write(&pack, intact).unwrap();
        drop(old);

        let mut new = network.machine("new", 1);
        let restore = [
            "snapshot",
            "restore",
            name,
            &directory,
            "--replace-node=old=new",
        ];
        refused(
            &new,
            &[&restore[..], &[&wrong]].concat(),
            "the password does not open",
        );
        assert!(!new.data_dir().exists());
        new.pintle(&[&restore[..], &[&password]].concat());
        new.start(&["up", "--snapshot-interval=0"]);
        // The garbage collector would do this a minute later.
        new.kubectl("delete pod db-0 --force --ignore-not-found");
        let found = shell(
            &new,
            "cat /a/own/file; stat -c %a:%u:%g /a/own; readlink /a/link",
        );
        assert_eq!(found, "kept\n700:7:8\n/etc/hostname");
        let [a, b] = ["a", "b"].map(|it| {
            shell(&new, &format!("tail -n 1 /{it}/count"))
                .parse::<u64>()
                .unwrap()
        });
        assert!(b > 0 && (b..=b + 1).contains(&a), "{a} and {b}");
        wait_until(|| new.try_pintle(&["status"]).is_ok());

        shell(&new, "rm -r /a/own");
        let restore = ["snapshot", "restore-volume", "default/a-db-0", "--replace"];
        refused(&new, &restore, "a pod uses");
        new.kubectl("scale statefulset db --replicas=0");
        wait_until(|| !new.pintle(&["volume", "list"]).contains("InUse"));
        refused(&new, &restore[..3], "pass --replace");
        assert!(new.pintle(&restore).contains("in the trash"));
        new.kubectl("scale statefulset db --replicas=1");
        assert_eq!(shell(&new, "cat /a/own/file"), "kept");
    }

    #[test]
    fn a_restored_copy_reaches_neither_the_originals_nodes_nor_its_backups() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let path = |name: &str| network.directory().join(name).display().to_string();
        let [mut original, mut copy] = ["original", "copy"].map(|it| network.machine(it, 0));
        fs::write(path("password"), "right").unwrap();
        let password = format!("--volume-backup-password-file={}", path("password"));
        let directory = format!("--snapshot-dir={}", path("backups"));
        original.start(&["up", &password, &directory, "--snapshot-interval=0"]);
        original.import_image();
        apply_database(&original);
        shell(&original, "true");
        let saved = original.pintle(&["snapshot", "save", &path("disk/")]);
        let name = saved
            .lines()
            .next()
            .unwrap()
            .strip_prefix("saved ")
            .unwrap();
        // The file's volumes are found beside it.
        let verified = copy.pintle(&["snapshot", "verify", name, &password]);
        assert!(verified.contains("default/a-db-0 is intact"), "{verified}");
        let planned = ["snapshot", "restore", name, &password, "--dry-run"];
        copy.pintle(&planned);
        let stored = || fs::read_dir(path("backups")).unwrap().count();
        let before = stored();

        // The second restore finds the cluster's keys, as one on a server of the original would.
        for _ in 0..2 {
            let printed = copy.pintle(&["snapshot", "restore", name, &directory, &password]);
            assert!(printed.contains("pintle snapshot take-over"), "{printed}");
        }
        copy.start(&["up", "--no-node", "--snapshot-interval=1s"]);
        let error = try_shell(&copy, "true").unwrap_err();
        assert!(error.contains("has not reported"), "{error}");
        // With a heartbeat in its name, the node itself has to refuse.
        copy.kubectl("-n kube-node-lease annotate lease original seen=true");
        let replace = ["snapshot", "restore-volume", "default/a-db-0", "--replace"];
        wait_until(|| {
            let errors = [
                try_shell(&copy, "true"),
                copy.try_kubectl("logs db-0"),
                copy.try_pintle(&replace),
            ];
            let mut errors = errors.into_iter().map(Result::unwrap_err);
            errors.all(|it| it.contains("follows another instance"))
        });
        shell(&original, "true");

        wait_until(|| copy.pintle(&["snapshot", "list"]).contains("-scheduled-"));
        wait_until(|| copy.printed_status().contains("pintle snapshot take-over"));
        refused(&copy, &["snapshot", "save"], "pintle snapshot take-over");
        assert_eq!(stored(), before);
        copy.pintle(&["snapshot", "take-over"]);
        wait_until(|| stored() > before);
    }

    #[test]
    fn a_workers_pod_is_thawed_and_gets_its_post_hook_however_a_backup_ends() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let [mut server, mut node] = ["server", "node"].map(|it| network.machine(it, 0));
        fs::write(server.directory().join("password"), "right").unwrap();
        server.start(&[
            "up",
            "--no-node",
            "--bind-address=0.0.0.0",
            "--volume-backup-password-file=password",
            "--snapshot-interval=0",
        ]);
        node.start(&["join", "--token", &server.token("node")]);
        node.import_image();
        apply_database(&server);
        shell(&server, "true");
        let annotate = |annotation: &str| {
            let mut kubectl = server.command(harness::peers::kubectl().unwrap());
            result(
                output(
                    kubectl.args(["annotate", "--overwrite", "pod/db-0", annotation]),
                    DEADLINE,
                )
                .unwrap(),
            )
            .unwrap();
        };
        server.kubectl("annotate pvc b-db-0 pintle.io/backup=false");
        annotate("pintle.io/backup-post-hook=echo post >> /a/hooks");
        annotate("pintle.io/backup-pre-hook=echo pre >> /a/hooks; exit 3");
        refused(
            &server,
            &["snapshot", "save"],
            "a hook of pod default/db-0 exited with 3",
        );
        assert_eq!(shell(&server, "cat /a/hooks; rm /a/hooks"), "pre\npost");

        // The last pass has to read this file, which takes long enough to be seen.
        annotate("pintle.io/backup-pre-hook=truncate -s 100G /a/large");
        annotate("pintle.io/backup-pause=1h");
        let mut save = server.command(&server.program);
        let mut saving = Process::start(
            save.args(["snapshot", "save"]),
            network.directory().join("save.log"),
        );
        wait_until(|| has_paused_pod(&node));
        node.kill();
        wait_until(|| !has_paused_pod(&node));
        assert!(!saving.wait().success());
        node.respawn();
        assert_eq!(
            shell(
                &server,
                "rm /a/large; until cat /a/hooks; do sleep 0.1; done 2> /dev/null"
            ),
            "post"
        );
        let listed = server.pintle(&["snapshot", "list", "--volumes"]);
        assert!(!listed.contains("db-0"), "{listed}");
    }

    #[test]
    fn a_lost_nodes_backup_replaces_the_copy_from_before_a_move() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let path = |name: &str| network.directory().join(name).display().to_string();
        let [mut server, mut node] = ["server", "node"].map(|it| network.machine(it, 0));
        fs::write(path("password"), "right").unwrap();
        let password = format!("--volume-backup-password-file={}", path("password"));
        let directory = format!("--snapshot-dir={}", path("backups"));
        server.start(&["up", &password, &directory, "--snapshot-interval=0"]);
        server.import_image();
        apply_database(&server);
        shell(&server, "echo before > /a/file");
        server.pintle(&["snapshot", "save"]);
        shell(&server, "echo unsaved > /b/file");
        let token = server.pintle(&["token", "create"]);
        node.start(&["join", "--token", token.trim()]);
        node.import_image();
        let admin = fs::read_to_string(server.data_dir().join("admin.kubeconfig")).unwrap();
        fs::write(
            path("admin"),
            admin.replace("127.0.0.1", &server.address.to_string()),
        )
        .unwrap();
        let admin = format!("--kubeconfig={}", path("admin"));
        server.kubectl("scale statefulset db --replicas=0");
        wait_until(|| !server.pintle(&["volume", "list"]).contains("InUse"));
        for claim in ["default/a-db-0", "default/b-db-0"] {
            server.pintle(&["volume", "export", claim, &path("archive")]);
            node.pintle(&[
                "volume",
                "import",
                claim,
                &path("archive"),
                "--move",
                &admin,
            ]);
            fs::remove_file(path("archive")).unwrap();
        }
        server.kubectl("scale statefulset db --replicas=1");
        shell(&server, "echo after > /a/file");
        // This volume's only backup is from before the move, like the server's copy.
        server.kubectl("annotate pvc b-db-0 pintle.io/backup=false");
        let saved = server.pintle(&["snapshot", "save"]);
        let name = saved.lines().next().unwrap().rsplit('/').next().unwrap();
        let elsewhere = [
            "snapshot",
            "restore-volume",
            "default/a-db-0",
            "--node=server",
        ];
        refused(&server, &elsewhere, "pass --replace to give it up");
        drop(node);
        server.stop();

        // The restore goes by its own flags, whatever the server is started with.
        fs::rename(path("backups"), path("copy")).unwrap();
        let copy = format!("--snapshot-dir={}", path("copy"));
        server.pintle(&[
            "snapshot",
            "restore",
            name,
            &copy,
            "--replace-node=node=server",
        ]);
        server.start(&["up", "--no-volume-backup", "--snapshot-interval=0"]);
        server.kubectl("delete pod db-0 --force --ignore-not-found");
        assert_eq!(shell(&server, "cat /a/file /b/file"), "after\nunsaved");
        wait_until(|| server.try_pintle(&["status"]).is_ok());
    }
}
