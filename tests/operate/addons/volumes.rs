use harness::DEADLINE;

use super::*;

fn claim(size: &str) -> Value {
    json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}})
}

fn named_claim(name: &str, spec: Value) -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec})
}

/// A pod without privileges that has the claim of its name at /data.
fn user(name: &str, node: &str) -> Value {
    let mut pod = pod(name, node, "sleep 9999");
    pod["spec"]["securityContext"] = json!({"runAsUser": 101});
    pod["spec"]["volumes"] =
        json!([{"name": "data", "persistentVolumeClaim": {"claimName": name}}]);
    pod["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "data", "mountPath": "/data"}]);
    pod
}

/// The pod `files`, with an `fsGroup` and with its labels at /pod/labels.
fn files_pod(node: &str) -> Value {
    let mut pod = user("files", node);
    let spec = &mut pod["spec"];
    spec["securityContext"]["fsGroup"] = 102.into();
    let labels = json!({"path": "labels", "fieldRef": {"fieldPath": "metadata.labels['step']"}});
    let volume = json!({"name": "pod", "downwardAPI": {"items": [labels]}});
    spec["volumes"].as_array_mut().unwrap().push(volume);
    let mounts = spec["containers"][0]["volumeMounts"].as_array_mut();
    mounts
        .unwrap()
        .push(json!({"name": "pod", "mountPath": "/pod"}));
    pod
}

/// The claim `db`, of the class with hard limits.
fn limited_claim(size: &str) -> Value {
    let mut claim = named_claim("db", claim(size));
    claim["spec"]["storageClassName"] = "limited".into();
    claim
}

fn volume_of(server: &Machine, claim: &str) -> String {
    server.kubectl(&format!("get pvc {claim} -o jsonpath={{.spec.volumeName}}"))
}

fn volume_command(machine: &Machine, arguments: &str) -> Result<String, String> {
    let arguments: Vec<&str> = ["volume"].into_iter().chain(arguments.split(' ')).collect();
    machine.try_pintle(&arguments)
}

#[track_caller]
fn assert_refused(machine: &Machine, arguments: &str, advice: &str) {
    let error = volume_command(machine, arguments).unwrap_err();
    assert!(error.contains(advice), "{error}");
}

/// Waits until `pintle volume list` shows a PV with a status, and returns the volume's name.
#[track_caller]
fn await_status(machine: &Machine, volume: &str, status: &str) -> String {
    let list = || volume_command(machine, "list -o json").unwrap();
    let mut found = None;
    let is_met = eventually(DEADLINE, || {
        let mut rows = serde_json::from_str::<Vec<Value>>(&list())
            .unwrap()
            .into_iter();
        found = rows.find(|it| it["persistentVolume"] == volume && it["status"] == status);
        found.is_some()
    });
    assert!(is_met, "{volume} is not {status} in {}", list());
    found.unwrap()["name"].as_str().unwrap().to_owned()
}

fn fill(server: &Machine, pod: &str) -> Result<String, String> {
    server.try_kubectl(&format!(
        "exec {pod} -- dd if=/dev/zero of=/data/fill bs=1M count=40"
    ))
}

/// Also checks that neither a sync nor a restart of the kubelet applies `fsGroup` again.
fn only_an_image_holds_its_limit(server: &Machine, node: &mut Machine) {
    assert!(fill(server, "db").unwrap_err().contains("No space left"));
    fill(server, "files").unwrap();
    node.stop();
    node.respawn();
    for step in ["restarted", "synced"] {
        server.kubectl(&format!("label --overwrite pod files step={step}"));
        server.await_kubectl("exec files -- cat /pod/labels", step);
    }
    assert_eq!(
        server.kubectl("exec files -- stat -c %g/%a /data/key"),
        "102/600\n"
    );
    await_event(server, "holds more than its size of 16Mi");
    let metrics = || server.kubectl("get --raw /api/v1/nodes/node/proxy/metrics");
    for (claim, first_digit) in [("db", 2), ("files", 4)] {
        let series = format!(
            r#"kubelet_volume_stats_used_bytes{{namespace="default",persistentvolumeclaim="{claim}"}} {first_digit}"#
        );
        assert!(
            eventually(DEADLINE, || metrics().contains(&series)),
            "{}",
            metrics()
        );
    }
    let summary = server.kubectl("get --raw /api/v1/nodes/node/proxy/stats/summary");
    assert!(summary.contains("pvcRef"));
    server.kubectl("exec files -- rm /data/fill");
}

fn an_image_grows_and_a_missing_volume_is_not_replaced(server: &Machine, node: &mut Machine) {
    let [db, files] = ["db", "files"].map(|claim| volume_of(server, claim));
    apply(server, &[limited_claim("64Mi")]);
    server.await_kubectl(
        &format!("get pv {db} -o jsonpath={{.spec.capacity.storage}}"),
        "64Mi",
    );
    let allocated = "get pvc db -o jsonpath={.status.allocatedResources.storage}";
    server.await_kubectl(allocated, "64Mi");
    // Some kernels do not let it grow while it is mounted.
    node.stop();
    node.pintle(&["down"]);
    let (present, away) = (
        node.data_dir().join("volumes").join(&files),
        node.directory().join("away"),
    );
    std::fs::rename(&present, &away).unwrap();
    node.respawn();
    server.await_kubectl("get pvc db -o jsonpath={.status.capacity.storage}", "64Mi");
    server.await_kubectl("exec db -- cat /data/rows", "db");
    fill(server, "db").unwrap();
    await_event(server, r#""data" : the volume's data is missing"#);
    await_status(node, &files, "Missing");
    std::fs::rename(&away, &present).unwrap();
    server.await_kubectl("exec files -- cat /data/key", "files");
}

fn a_volume_moves_to_the_server(server: &Machine, node: &Machine) {
    let files = volume_of(server, "files");
    let archive = node.directory().join("files.tar.gz");
    let export = format!("export default/files {}", archive.display());
    let import = format!("import default/files {}", archive.display());
    assert_refused(node, &export, "stop it first");
    assert_refused(server, &export, "is on node node");
    volume_command(node, &format!("{export} --live")).unwrap();
    assert_refused(node, &format!("{import} --replace"), "stop it first");
    assert_refused(server, &format!("{import} --move"), "stop it first");
    server.kubectl("delete pod files");
    await_status(node, &files, "Unused");
    assert_refused(node, &format!("delete {files}"), "delete its claim");
    assert_refused(node, &import, "pass --replace");
    let snapshot = server.directory().join("snapshot").display().to_string();
    server.pintle(&["snapshot", "save", &snapshot]);
    let mistaken = format!("import default/files {snapshot} --move");
    assert_refused(server, &mistaken, "is a snapshot of a cluster");
    assert_refused(server, &import, "pass --move");
    let before = server.kubectl(&format!("get pv {files} -o json"));
    volume_command(server, &format!("{import} --move")).unwrap();
    apply(server, &[files_pod("server")]);
    server.await_kubectl("exec files -- cat /data/key", "files");

    await_status(node, &files, "Orphaned");
    an_older_pv_does_not_get_the_outdated_copy(server, node, &before);
    volume_command(node, &format!("delete {files}")).unwrap();
    let trashed = await_status(node, &files, "Trashed");
    volume_command(node, &format!("delete {trashed}")).unwrap();
    assert!(!volume_command(node, "list").unwrap().contains(&files));
}

/// Puts the PV from before the move back, as a restore of the cluster does.
fn an_older_pv_does_not_get_the_outdated_copy(server: &Machine, node: &Machine, before: &str) {
    let files = volume_of(server, "files");
    let mut volume: Value = serde_json::from_str(before).unwrap();
    volume["metadata"]["uid"].take();
    volume["metadata"]["resourceVersion"].take();
    server.kubectl("delete pod files");
    server.kubectl(&format!("delete pv {files} --wait=false"));
    server.kubectl(&format!(
        r#"patch pv {files} -p {{"metadata":{{"finalizers":null}}}}"#
    ));
    apply(server, &[volume]);
    server.await_kubectl("get pvc files -o jsonpath={.status.phase}", "Bound");
    apply(server, &[files_pod("node")]);
    await_event(
        server,
        r#""data" : the volume's newest copy is on node server"#,
    );
    await_event(server, "this node has the volume's newest copy");
    await_status(node, &files, "Outdated");
    server.try_pintle(&["status"]).unwrap_err();
    assert_refused(node, &format!("restore {files}"), "--accept-outdated");
    server.kubectl("delete pod files");

    let generation = format!(
        r"get pv {files} -o jsonpath={{.metadata.annotations.pintle\.io/volume-generation}}"
    );
    volume_command(node, &format!("restore {files} --accept-outdated")).unwrap();
    server.await_kubectl(&generation, "2");
    await_status(node, &files, "Unused");
    volume_command(server, &format!("restore {files} --move")).unwrap();
    server.await_kubectl(&generation, "3");
    apply(server, &[files_pod("server")]);
    server.await_kubectl("exec files -- cat /data/key", "files");
}

fn a_deleted_volume_is_restored(server: &Machine, node: &Machine) {
    let [db, files, scratch] = ["db", "files", "scratch-data"].map(|it| volume_of(server, it));
    server.kubectl(&format!(
        r#"patch pv {files} -p {{"spec":{{"persistentVolumeReclaimPolicy":"Retain"}}}}"#
    ));
    server.kubectl("delete pod,pvc --all --wait=false");
    server.await_kubectl(
        "get pv -o jsonpath={.items[*].metadata.name},{.items[*].status.phase}",
        &format!("{files},Released"),
    );
    server.kubectl(&format!("delete pv {files}"));
    await_status(server, &files, "Orphaned");
    await_status(server, &scratch, "Trashed");
    await_status(node, &db, "Trashed");

    assert_refused(node, "restore default/db", "pass --kubeconfig");
    let admin = server.data_dir().join("admin.kubeconfig");
    volume_command(
        node,
        &format!("restore default/db --kubeconfig {}", admin.display()),
    )
    .unwrap();
    volume_command(server, &format!("restore {files}")).unwrap();
    let claims = [limited_claim("64Mi"), named_claim("files", claim("16Mi"))];
    apply(
        server,
        &[claims, [user("db", "node"), files_pod("server")]].concat(),
    );
    server.await_kubectl("exec db -- cat /data/rows", "db");
    server.await_kubectl("exec files -- cat /data/key", "files");

    // This claim was bound, and never handed to the provisioner.
    apply(server, &[named_claim("files", claim("48Mi"))]);
    server.await_kubectl(
        "get pvc files -o jsonpath={.status.capacity.storage}",
        "48Mi",
    );
}

mod long {
    use super::*;

    #[test]
    fn volumes_keep_their_data_through_restarts_a_missing_disk_a_move_and_deletion() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let server = server(&network);
        let mut node = join(&network, &server);
        let mut ephemeral = user("scratch", "server");
        ephemeral["spec"]["volumes"] =
            json!([{"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": claim("1Mi")}}}]);
        let class = json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "limited"},
            "provisioner": "pintle.io/local", "parameters": {"type": "image"},
            "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": true,
        });
        let claims = [limited_claim("32Mi"), named_claim("files", claim("16Mi"))];
        let pods = [user("db", "node"), files_pod("node"), ephemeral];
        apply(&server, &[&[class][..], &claims, &pods].concat());
        await_pods(&server);
        assert_eq!(server.kubectl("exec db -- ls -A /data"), "");
        server.kubectl("exec db -- cp /etc/hostname /data/rows");
        server.kubectl("exec files -- cp /etc/hostname /data/key");
        server.kubectl("exec files -- chmod 600 /data/key");

        only_an_image_holds_its_limit(&server, &mut node);
        an_image_grows_and_a_missing_volume_is_not_replaced(&server, &mut node);
        a_volume_moves_to_the_server(&server, &node);
        a_deleted_volume_is_restored(&server, &node);

        let mut shared = claim("1Mi");
        shared["accessModes"] = json!(["ReadWriteMany"]);
        apply(
            &server,
            &[
                named_claim("shared", shared),
                user("shared", "node"),
                named_claim("huge", claim("7Ei")),
                user("huge", "node"),
            ],
        );
        await_event(&server, "does not support ReadWriteMany");
        await_event(&server, "larger than the disk of node node");
    }

    #[test]
    fn a_cluster_from_before_the_addons_keeps_binding_claims_without_a_class() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = network.machine("server", 0);
        server.start(&[
            "up",
            "--no-node",
            "--disable=gateway-api,ingress,local-storage",
        ]);
        server.stop();
        std::fs::remove_file(server.data_dir().join("pki/addons")).unwrap();
        server.start(&["up", "--no-node", "--enable=local-storage"]);
        assert_eq!(
            server.kubectl("get storageclass,ingressclass,crd -o name"),
            "storageclass.storage.k8s.io/local\n"
        );
        let volume = json!({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "own"},
            "spec": {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/srv"}},
        });
        apply(&server, &[volume, named_claim("old", claim("1Mi"))]);
        server.await_kubectl("get pvc old -o jsonpath={.spec.volumeName}", "own");
        server.await_kubectl(
            "-n kube-system get configmap pintle-addons -o jsonpath={.data.network-policy}",
            "enabled",
        );
    }
}
