//! CSI volumes, with the test as the controllers and the driver's sidecars.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use harness::wait_until;
use pluginapi::csi::node_service_capability::rpc::Type;
use pluginapi::csi::volume_capability::access_mode::Mode;
use pluginapi::csi::volume_capability::{AccessType, MountVolume};
use reconcile::call;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::cluster::{Cluster, POD};
use crate::csi_driver::{Driver, NAME};

const DEFAULT: &str = "/api/v1/namespaces/default";
const STORAGE: &str = "/apis/storage.k8s.io/v1";
const NODE: &str = "/api/v1/nodes/n1";
const CLAIM: &str = "/api/v1/namespaces/default/persistentvolumeclaims/c";
const VOLUME: &str = "kubernetes.io/csi/csi.example^h";

async fn start(settings: Value, capabilities: &[Type]) -> (Cluster, Driver) {
    let cluster = Cluster::start().await;
    let object = json!({"metadata": {"name": NAME}, "spec": settings});
    cluster
        .post(&format!("{STORAGE}/csidrivers"), &object)
        .await;
    // As `/var/lib/kubelet` may be.
    let link = cluster.root_dir().with_file_name("link");
    fs::create_dir_all(cluster.root_dir()).unwrap();
    std::os::unix::fs::symlink(cluster.root_dir(), &link).unwrap();
    let driver = Driver::start(&link, "CSIPlugin", NAME, capabilities);
    (cluster, driver)
}

/// Binds the PVC `c` to the PV `pv`, whose spec starts from `spec`.
async fn bind(cluster: &Cluster, mut spec: Value) {
    spec["csi"]["driver"] = NAME.into();
    spec["csi"]["volumeHandle"] = "h".into();
    bind_with_mode(cluster, spec, "ReadWriteOnce").await;
}

/// Likewise for a PV of any type.
async fn bind_with_mode(cluster: &Cluster, mut spec: Value, access_mode: &str) {
    let claim = json!({"metadata": {"name": "c"}, "spec": {"volumeName": "pv", "accessModes": [access_mode],
        "volumeMode": spec["volumeMode"], "resources": {"requests": {"storage": "1Gi"}}}});
    cluster
        .post(&format!("{DEFAULT}/persistentvolumeclaims"), &claim)
        .await;
    let uid = cluster.until(CLAIM, |_| true).await["metadata"]["uid"].clone();
    spec["claimRef"] = json!({"namespace": "default", "name": "c", "uid": uid});
    spec["capacity"] = json!({"storage": "1Gi"});
    spec["accessModes"] = json!([access_mode]);
    let volume = json!({"metadata": {"name": "pv"}, "spec": spec});
    cluster.post("/api/v1/persistentvolumes", &volume).await;
}

fn pod(mut volume: Value) -> Value {
    volume["name"] = "v".into();
    let mounts = json!([{"name": "v", "mountPath": "/v"}]);
    json!({"nodeName": "n1", "securityContext": {"fsGroup": 77}, "volumes": [volume],
        "containers": [{"name": "a", "image": "nginx:1", "volumeMounts": mounts}]})
}

fn claiming() -> Value {
    pod(json!({"persistentVolumeClaim": {"claimName": "c"}}))
}

/// Binds a `local` PV for one pod, and returns its directory.
async fn bind_exclusive_local(cluster: &Cluster) -> PathBuf {
    let data = cluster.root_dir().with_file_name("local");
    fs::create_dir(&data).unwrap();
    fs::write(data.join("file"), "kept").unwrap();
    let node = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": ["n1"]});
    let affinity = json!({"required": {"nodeSelectorTerms": [{"matchExpressions": [node]}]}});
    let local = json!({"local": {"path": data}, "nodeAffinity": affinity});
    bind_with_mode(cluster, local, "ReadWriteOncePod").await;
    data
}

/// Creates a pod beside `web`, and returns its path.
async fn create_named(cluster: &Cluster, name: &str, spec: Value) -> String {
    let pod = json!({"metadata": {"name": name}, "spec": spec});
    cluster.post(&format!("{DEFAULT}/pods"), &pod).await;
    format!("{DEFAULT}/pods/{name}")
}

async fn delete_named(cluster: &Cluster, name: &str) {
    let path = format!("{DEFAULT}/pods/{name}");
    call::delete(&cluster.client, &path, &json!({}))
        .await
        .unwrap();
    let selected = format!("{DEFAULT}/pods?fieldSelector=metadata.name%3D{name}");
    cluster
        .until(&selected, |list| list["items"][0].is_null())
        .await;
}

fn is_running(pod: &Value) -> bool {
    pod["status"]["phase"] == "Running"
}

/// A directory whose contents cannot be removed until this is dropped.
struct Immutable(PathBuf);

impl Immutable {
    fn create(directory: PathBuf) -> Self {
        fs::create_dir(&directory).unwrap();
        let status = Command::new("chattr").arg("+i").arg(&directory).status();
        assert!(status.unwrap().success());
        Self(directory)
    }
}

impl Drop for Immutable {
    fn drop(&mut self) {
        let _ = Command::new("chattr").arg("-i").arg(&self.0).status();
    }
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_volume_is_attached_staged_once_published_expanded_and_released() {
        let capabilities = [Type::StageUnstageVolume, Type::ExpandVolume];
        let (cluster, driver) = start(json!({"podInfoOnMount": true}), &capabilities).await;
        let csi_node = format!("{STORAGE}/csinodes/n1");
        let entry = json!({"name": NAME, "nodeID": "id-1", "topologyKeys": ["csi.example/rack"], "allocatable": {"count": 7}});
        cluster
            .until(&csi_node, |it| it["spec"]["drivers"] == json!([entry]))
            .await;
        let metadata = cluster.until(NODE, |_| true).await["metadata"].clone();
        assert_eq!(metadata["labels"]["csi.example/rack"], "r1");
        let ids = &metadata["annotations"]["csi.volume.kubernetes.io/nodeid"];
        assert_eq!(ids, r#"{"csi.example":"id-1"}"#);

        let secret = json!({"metadata": {"name": "s"}, "stringData": {"key": "word"}});
        cluster.post(&format!("{DEFAULT}/secrets"), &secret).await;
        let source = json!({"fsType": "ext4", "volumeAttributes": {"a": "b"},
        "nodeStageSecretRef": {"namespace": "default", "name": "s"}});
        bind(
            &cluster,
            json!({"csi": source, "mountOptions": ["noatime"]}),
        )
        .await;
        cluster.create(&claiming()).await;
        cluster
            .until(NODE, |it| it["status"]["volumesInUse"] == json!([VOLUME]))
            .await;
        assert_eq!(driver.state().calls, [""; 0]);
        let name = format!("csi-{:x}", Sha256::digest("hcsi.examplen1"));
        let spec =
            json!({"attacher": NAME, "nodeName": "n1", "source": {"persistentVolumeName": "pv"}});
        let attachments = format!("{STORAGE}/volumeattachments");
        cluster
            .post(
                &attachments,
                &json!({"metadata": {"name": name}, "spec": spec}),
            )
            .await;
        let status = json!({"status": {"attached": true, "attachmentMetadata": {"lun": "3"}}});
        cluster
            .patch(&format!("{attachments}/{name}/status"), &status)
            .await;
        let status = json!({"status": {"volumesAttached": [{"name": VOLUME, "devicePath": ""}]}});
        cluster.patch(&format!("{NODE}/status"), &status).await;

        let web = cluster.until_phase("Running").await;
        let staged = driver.state().staged.clone();
        let published = driver.state().published.clone();
        let (root, uid) = (
            cluster.root_dir().with_file_name("link"),
            call::text(&web, "/metadata/uid"),
        );
        let staging = format!(
            "plugins/kubernetes.io/csi/{NAME}/{:x}/globalmount",
            Sha256::digest("h")
        );
        let target = format!("pods/{uid}/volumes/kubernetes.io~csi/pv/mount");
        assert_eq!(Path::new(&staged.staging_target_path), root.join(&staging));
        assert_eq!(published.staging_target_path, staged.staging_target_path);
        assert_eq!(Path::new(&published.target_path), root.join(&target));
        assert_eq!(
            json!([staged.secrets, published.secrets]),
            json!([{"key": "word"}, {}])
        );
        assert_eq!(
            json!([staged.publish_context, staged.volume_context]),
            json!([{"lun": "3"}, {"a": "b"}])
        );
        assert_eq!(published.volume_context["csi.storage.k8s.io/pod.uid"], uid);
        let capability = published.volume_capability.unwrap();
        assert_eq!(
            capability.access_mode.unwrap().mode(),
            Mode::SingleNodeWriter
        );
        let mount = MountVolume {
            fs_type: "ext4".to_owned(),
            mount_flags: vec!["noatime".to_owned()],
            volume_mount_group: String::new(),
        };
        assert_eq!(capability.access_type, Some(AccessType::Mount(mount)));
        assert_eq!(driver.data.metadata().unwrap().gid(), 77);
        let mounted = cluster.runtime.config("a").mounts[0].host_path.clone();
        fs::write(Path::new(&mounted).join("file"), "kept").unwrap();

        let grown = json!({"spec": {"capacity": {"storage": "2Gi"}}});
        cluster.patch("/api/v1/persistentvolumes/pv", &grown).await;
        let pending = json!({"status": {"capacity": {"storage": "1Gi"},
        "conditions": [{"type": "FileSystemResizePending", "status": "True"}],
        "allocatedResourceStatuses": {"storage": "NodeResizePending"}}});
        cluster.patch(&format!("{CLAIM}/status"), &pending).await;
        cluster
            .patch(POD, &json!({"metadata": {"annotations": {"sync": "now"}}}))
            .await;
        let done = json!({"phase": "Pending", "capacity": {"storage": "2Gi"}});
        cluster.until(CLAIM, |claim| claim["status"] == done).await;
        assert_eq!(
            driver
                .state()
                .expanded
                .capacity_range
                .unwrap()
                .required_bytes,
            2 << 30
        );

        let second = create_named(&cluster, "second", claiming()).await;
        cluster.until(&second, is_running).await;
        delete_named(&cluster, "web").await;
        assert_eq!(
            driver.state().calls,
            ["stage", "publish", "expand", "publish", "unpublish"]
        );
        delete_named(&cluster, "second").await;
        assert_eq!(driver.state().calls[5..], ["unpublish", "unstage"]);
        cluster
            .until(NODE, |it| it["status"]["volumesInUse"][0].is_null())
            .await;
        assert!(!root.join(staging).parent().unwrap().exists());
        assert_eq!(
            fs::read_to_string(driver.data.join("file")).unwrap(),
            "kept"
        );

        fs::remove_file(&driver.socket).unwrap();
        cluster
            .until(&csi_node, |it| it["spec"]["drivers"][0].is_null())
            .await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_restarted_kubelet_releases_the_block_volume_of_a_deleted_pod() {
        let (mut cluster, driver) = start(
            json!({"attachRequired": false}),
            &[Type::StageUnstageVolume],
        )
        .await;
        bind(&cluster, json!({"volumeMode": "Block"})).await;
        create_named(&cluster, "mistaken", claiming()).await;
        cluster
            .until_event(
                "FailedMount",
                "has volumeMode Block, but is specified in volumeMounts",
            )
            .await;
        let mut spec = claiming();
        spec["containers"][0]["volumeMounts"] = Value::Null;
        spec["containers"][0]["volumeDevices"] = json!([{"name": "v", "devicePath": "/dev/v"}]);
        cluster.create(&spec).await;
        let web = cluster.until_phase("Running").await;
        let uid = call::text(&web, "/metadata/uid");
        let target = cluster
            .root_dir()
            .join("plugins/kubernetes.io/csi/volumeDevices/publish/pv")
            .join(uid);
        let device = cluster.runtime.config("a").devices.remove(0);
        assert_eq!(
            (Path::new(&device.host_path), &*device.permissions),
            (&*target, "mrw")
        );

        cluster.stop_kubelet().await;
        cluster.delete(&json!({"gracePeriodSeconds": 0})).await;
        cluster.start_kubelet();
        let directory = cluster.root_dir().join("pods").join(uid);
        wait_until(|| !directory.exists());
        assert_eq!(
            driver.state().calls,
            ["stage", "publish", "unpublish", "unstage"]
        );
        assert!(!target.exists());
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn an_inline_volume_is_republished_with_tokens() {
        let settings = json!({"volumeLifecycleModes": ["Ephemeral"], "podInfoOnMount": true, "fsGroupPolicy": "File",
        "requiresRepublish": true, "tokenRequests": [{"audience": "vault"}]});
        let (cluster, driver) = start(
            settings,
            &[Type::StageUnstageVolume, Type::VolumeMountGroup],
        )
        .await;
        let account = json!({"metadata": {"name": "web"}});
        cluster
            .post(&format!("{DEFAULT}/serviceaccounts"), &account)
            .await;
        let mut spec = pod(json!({"csi": {"driver": NAME, "readOnly": true}}));
        spec["serviceAccountName"] = "web".into();
        cluster.create(&spec).await;
        cluster.until_phase("Running").await;
        driver.until(|state| state.calls.starts_with(&["publish", "publish"]));
        let published = driver.state().published.clone();
        assert!(published.readonly && cluster.runtime.config("a").mounts[0].readonly);
        assert_eq!(
            published.volume_context["csi.storage.k8s.io/ephemeral"],
            "true"
        );
        let tokens = &published.volume_context["csi.storage.k8s.io/serviceAccount.tokens"];
        let tokens: Value = serde_json::from_str(tokens).unwrap();
        assert_eq!(call::text(&tokens, "/vault/token").split('.').count(), 3);
        assert!(call::text(&tokens, "/vault/expirationTimestamp").ends_with('Z'));
        let access = published.volume_capability.unwrap().access_type;
        assert!(
            matches!(access, Some(AccessType::Mount(mount)) if mount.volume_mount_group == "77")
        );
        delete_named(&cluster, "web").await;
        assert_eq!(driver.state().calls.last(), Some(&"unpublish"));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_broken_driver_fails_only_its_own_pods() {
        let (cluster, driver) = start(json!({"volumeLifecycleModes": ["Ephemeral"]}), &[]).await;
        for (kind, name, error) in [
            ("DRAPlugin", "dra.example", "invalid DRA driver"),
            (
                "Other",
                "other.example",
                r#"plugin type "Other" is not supported"#,
            ),
            ("CSIPlugin", "../escape", "invalid CSI driver name"),
        ] {
            let status = Driver::start(cluster.root_dir(), kind, name, &[])
                .state()
                .statuses
                .remove(0);
            assert!(
                !status.plugin_registered && status.error.contains(error),
                "{status:?}"
            );
        }
        let inline = |attribute: &str| {
            pod(json!({"csi": {"driver": NAME, "volumeAttributes": {attribute: "1"}}}))
        };

        create_named(&cluster, "refused", inline("refuse")).await;
        cluster
            .until_event(
                "FailedMount",
                "rpc error: code = NotFound desc = no such volume",
            )
            .await;
        delete_named(&cluster, "refused").await;
        assert!(!driver.state().calls.contains(&"unpublish"));

        driver.state().capabilities = vec![Type::ExpandVolume; 50_000];
        create_named(&cluster, "huge", inline("plain")).await;
        cluster
            .until_event("FailedMount", "message length too large")
            .await;
        delete_named(&cluster, "huge").await;
        driver.state().capabilities.clear();

        let call_lock = driver.call_lock.lock().await;
        let hanging = create_named(&cluster, "hanging", inline("hang")).await;
        driver.until(|state| state.published.volume_context.contains_key("hang"));
        cluster.create(&inline("plain")).await;
        let web = cluster.until_phase("Running").await;
        drop(call_lock);
        cluster.until(&hanging, is_running).await;
        delete_named(&cluster, "hanging").await;

        fs::write(driver.data.join("file"), "kept").unwrap();
        driver.state().lies = true;
        cluster.delete(&json!({})).await;
        cluster
            .until_event(
                "FailedUnmount",
                r#"UnmountVolume.TearDown failed for volume "v""#,
            )
            .await;
        let uid = call::text(&web, "/metadata/uid");
        let target = cluster
            .root_dir()
            .join(format!("pods/{uid}/volumes/kubernetes.io~csi/v/mount"));
        assert_eq!(fs::read_to_string(target.join("file")).unwrap(), "kept");
        driver.state().lies = false;
        // A shorter grace period wakes the worker before its retry.
        cluster.delete(&json!({"gracePeriodSeconds": 0})).await;
        wait_until(|| !target.exists());
        assert!(driver.data.join("file").exists());
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_broken_driver_does_not_keep_an_exclusive_local_volume_from_the_next_pod() {
        let (cluster, driver) = start(json!({"volumeLifecycleModes": ["Ephemeral"]}), &[]).await;
        let data = bind_exclusive_local(&cluster).await;

        let mut both = claiming();
        let inline = json!({"name": "inline", "csi": {"driver": NAME}});
        both["volumes"].as_array_mut().unwrap().push(inline);
        let mounts = both["containers"][0]["volumeMounts"].as_array_mut();
        mounts
            .unwrap()
            .push(json!({"name": "inline", "mountPath": "/inline"}));
        cluster.create(&both).await;
        let web = cluster.until_phase("Running").await;
        let next = create_named(&cluster, "next", claiming()).await;
        cluster.until_event("FailedMount", "already in use").await;

        driver.state().lies = true;
        cluster.delete(&json!({})).await;
        cluster.until(&next, is_running).await;

        driver.state().lies = false;
        cluster.delete(&json!({"gracePeriodSeconds": 0})).await;
        delete_named(&cluster, "next").await;
        let uid = call::text(&web, "/metadata/uid");
        wait_until(|| !cluster.root_dir().join("pods").join(uid).exists());
        assert_eq!(fs::read_to_string(data.join("file")).unwrap(), "kept");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_driver_that_hangs_does_not_delay_the_removal_of_other_orphans() {
        let (mut cluster, driver) =
            start(json!({"volumeLifecycleModes": ["Ephemeral"]}), &[]).await;
        cluster.create(&pod(json!({"csi": {"driver": NAME}}))).await;
        let web = cluster.until_phase("Running").await;
        cluster.stop_kubelet().await;
        cluster.delete(&json!({"gracePeriodSeconds": 0})).await;

        // There are many, since they are found in any order. Every second one holds an exclusive volume.
        let pods = cluster.root_dir().join("pods");
        let others = Vec::from_iter((0..100).map(|index| pods.join(format!("orphan-{index}"))));
        for (other, content) in others.iter().zip(
            ["volumes/pintle.io~exclusive/.held", "containers"]
                .iter()
                .cycle(),
        ) {
            fs::create_dir_all(other.join(content)).unwrap();
        }
        let call_lock = driver.call_lock.lock().await;
        driver.state().hangs_in_unpublish = true;
        cluster.start_kubelet();
        driver.until(|state| state.calls.contains(&"unpublish"));
        wait_until(|| !others.iter().any(|other| other.exists()));

        let hanging = pods.join(call::text(&web, "/metadata/uid"));
        assert!(hanging.exists());
        drop(call_lock);
        wait_until(|| !hanging.exists());
        // The others did not go only because this call had timed out.
        assert_eq!(driver.state().calls, ["publish", "unpublish"]);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn files_that_cannot_be_removed_do_not_keep_an_exclusive_volume_from_the_next_pod() {
        for is_orphaned in [false, true] {
            let mut cluster = Cluster::start().await;
            bind_exclusive_local(&cluster).await;
            cluster.create(&claiming()).await;
            let web = cluster.until_phase("Running").await;
            let uid = call::text(&web, "/metadata/uid");
            let directory = cluster.root_dir().join("pods").join(uid);
            // There are many, since a directory is removed in any order.
            let create =
                |index| Immutable::create(directory.join(format!("volumes/other-{index}")));
            let obstacles: Vec<_> = (0..50).map(create).collect();

            if is_orphaned {
                cluster.stop_kubelet().await;
            }
            cluster.delete(&json!({"gracePeriodSeconds": 0})).await;
            if is_orphaned {
                cluster.start_kubelet();
            }
            let next = create_named(&cluster, "next", claiming()).await;
            cluster.until(&next, is_running).await;

            drop(obstacles);
            delete_named(&cluster, "next").await;
            wait_until(|| !directory.exists());
        }
    }
}
