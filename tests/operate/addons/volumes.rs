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

#[test]
fn a_volume_holds_its_limit_grows_and_keeps_its_data_until_it_is_deleted() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let server = server(&network);
    let mut node = join(&network, &server);
    let mut ephemeral = user("scratch", "server");
    ephemeral["spec"]["volumes"] =
        json!([{"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": claim("1Mi")}}}]);
    let claims = ["db", "kept"].map(|name| named_claim(name, claim("32Mi")));
    apply(
        &server,
        &[
            &claims[..],
            &[user("db", "node"), user("kept", "node"), ephemeral],
        ]
        .concat(),
    );
    await_pods(&server);
    let fill = || server.try_kubectl("exec db -- dd if=/dev/zero of=/data/fill bs=1M count=40");
    assert_eq!(server.kubectl("exec db -- ls -A /data"), "");
    server.kubectl("exec db -- cp /etc/hostname /data/rows");
    assert!(fill().unwrap_err().contains("No space left"));
    let metrics = server.kubectl("get --raw /api/v1/nodes/node/proxy/metrics");
    assert!(
        metrics.contains(
            r#"kubelet_volume_stats_used_bytes{namespace="default",persistentvolumeclaim="db"} 2"#
        ),
        "{metrics}"
    );
    assert!(
        server
            .kubectl("get --raw /api/v1/nodes/node/proxy/stats/summary")
            .contains("pvcRef")
    );

    let volume =
        |claim: &str| server.kubectl(&format!("get pvc {claim} -o jsonpath={{.spec.volumeName}}"));
    let [db, kept, scratch] = ["db", "kept", "scratch-data"].map(volume);
    apply(&server, &[named_claim("db", claim("64Mi"))]);
    server.await_kubectl(
        &format!("get pv {db} -o jsonpath={{.spec.capacity.storage}}"),
        "64Mi",
    );
    // Some kernels do not let it grow while it is mounted.
    node.stop();
    node.pintle(&["down"]);
    node.respawn();
    server.await_kubectl("get pvc db -o jsonpath={.status.capacity.storage}", "64Mi");
    server.await_kubectl("exec db -- cat /data/rows", "db");
    fill().unwrap();

    server.kubectl(&format!(
        r#"patch pv {kept} -p {{"spec":{{"persistentVolumeReclaimPolicy":"Retain"}}}}"#
    ));
    server.kubectl("delete pod,pvc --all --wait=false");
    server.await_kubectl(
        "get pv -o jsonpath={.items[*].metadata.name},{.items[*].status.phase}",
        &format!("{kept},Released"),
    );
    server.kubectl(&format!("delete pv {kept}"));
    let exists =
        |machine: &Machine, volume: &str| machine.data_dir().join("volumes").join(volume).exists();
    assert_eq!(
        [
            exists(&node, &db),
            exists(&server, &scratch),
            exists(&node, &kept)
        ],
        [false, false, true]
    );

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
        "disabled",
    );
}
