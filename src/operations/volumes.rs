//! The PVs of the cluster, and the changes that make one lead to a volume on a given node, which is "this node" here.

use std::path::{Path, PathBuf};
use std::time::Duration;

use addons::local_volume::{
    self, CLASS, Disk, GENERATION, Locked, PROVISIONER, Placement, Record, SELECTED_NODE, Volume,
    Volumes, manifest,
};
use anyhow::{Context as _, anyhow, bail, ensure};
use k8s_openapi::api::core::v1::{ObjectReference, PersistentVolume};
use kube::{Client, Config};
use reconcile::call::{self, Propagation};
use reconcile::discovery::Resource;
use serde_json::{Value, json};

const VOLUMES: &str = "/api/v1/persistentvolumes";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const PROVISION_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A client, and the PVs as they were when it connected.
pub(crate) struct Cluster {
    client: Client,
    /// Otherwise the client has the node's credentials, which may only read PVs.
    is_admin: bool,
    /// The name of the Node.
    node: String,
    provisioned: Vec<Volume>,
    /// The names and paths of all other `local` and `hostPath` PVs.
    others: Vec<(String, PathBuf)>,
}

impl Cluster {
    /// Connects to a server of the node's cluster, with the credentials in `kubeconfig` if that is given.
    pub(crate) async fn connect(
        data_dir: &Path,
        node: Option<String>,
        kubeconfig: Option<&Path>,
    ) -> anyhow::Result<Self> {
        let node = node.with_context(|| format!("{} has no node", data_dir.display()))?;
        let admin = data_dir.join("admin.kubeconfig");
        let is_server = admin.exists();
        let mut config = match is_server {
            true => read_config(&admin).await?,
            false => read_config(&data_dir.join("pki/kube-proxy.kubeconfig")).await?,
        };
        if let Some(path) = kubeconfig {
            config.auth_info = read_config(path).await?.auth_info;
        }
        let known = std::fs::read(data_dir.join("pki/api-servers")).unwrap_or_default();
        let known: Value = serde_json::from_slice(&known).unwrap_or_default();
        let urls = call::array(&known, "/urls").iter();
        let urls = urls.filter_map(|it| it.as_str()?.parse().ok());
        let attempts = urls.chain([config.cluster_url.clone()]).map(|url| {
            let mut config = config.clone();
            config.cluster_url = url;
            Box::pin(async move {
                let client = reconcile::client::connect(config)?;
                let all = call::within(CONNECT_TIMEOUT, call::list(&client, VOLUMES)).await?;
                anyhow::Ok((client, all))
            })
        });
        let first = futures::future::select_ok(attempts).await;
        // Its text has the causes already.
        let ((client, all), _) = first.map_err(|error| anyhow!("{error}"))?;
        Ok(Self::with(
            client,
            is_server || kubeconfig.is_some(),
            node,
            all,
        ))
    }

    /// Acts for any node, with an administrator's client.
    pub(crate) async fn of(client: Client, node: &str) -> anyhow::Result<Self> {
        let all = call::within(CONNECT_TIMEOUT, call::list(&client, VOLUMES)).await;
        Ok(Self::with(
            client,
            true,
            node.to_owned(),
            all.context("failed to list the PersistentVolumes")?,
        ))
    }

    /// Reads the PVs again.
    pub(crate) async fn reread(self) -> anyhow::Result<Self> {
        Self::of(self.client, &self.node).await
    }

    pub(crate) fn node(&self) -> &str {
        &self.node
    }

    pub(crate) async fn has_claim(&self, claim: &str) -> anyhow::Result<bool> {
        Ok(self.claim(claim).await?.is_some())
    }

    fn with(client: Client, is_admin: bool, node: String, all: Vec<Value>) -> Self {
        let (mut provisioned, mut others) = (Vec::new(), Vec::new());
        for object in all {
            match decode(&object) {
                Some(volume) => provisioned.push(volume),
                None => others.extend(["/spec/local/path", "/spec/hostPath/path"].map(|field| {
                    let name = call::text(&object, "/metadata/name");
                    (name.to_owned(), call::text(&object, field).into())
                })),
            }
        }
        // Several PVs can have one claim or directory, and lookups take the first.
        provisioned.sort_by_key(|it| (it.is_deletable, it.is_released, it.node != node));
        Self {
            client,
            is_admin,
            node,
            provisioned,
            others,
        }
    }

    pub(crate) fn on_this_node(&self) -> impl Iterator<Item = &Volume> {
        self.provisioned.iter().filter(|it| it.node == self.node)
    }

    /// The provisioned PV of a directory of this node.
    pub(crate) fn own(&self, directory: &str) -> Option<&Volume> {
        self.on_this_node().find(|it| it.directory == directory)
    }

    /// The name of any PV that leads to a directory of this node.
    pub(crate) fn leading_to(&self, disk: &Disk) -> Option<&str> {
        let own = self.own(disk.name()).map(|it| &it.record.persistent_volume);
        let other = self.others.iter().find(|it| it.1.starts_with(disk.path()));
        own.or(other.map(|it| &it.0)).map(String::as_str)
    }

    /// The PV with this name, or that this claim has or is to get, on any node.
    pub(crate) fn find(&self, name: &str) -> Option<&Volume> {
        let is_former = |it: &Volume| it.is_released && it.record.claim == name;
        let mut all = self.provisioned.iter();
        all.find(|it| (it.directory == name || is_named(&it.record, name)) && !is_former(it))
    }

    pub(crate) fn find_elsewhere(&self, name: &str) -> Option<&Volume> {
        self.find(name).filter(|it| it.node != self.node)
    }

    /// The highest generation of the PVs of a directory, on any node.
    pub(crate) fn generation(&self, directory: &str) -> u64 {
        let all = self.provisioned.iter();
        let own = all.filter(|it| it.directory == directory);
        own.map(|it| it.generation).max().unwrap_or(0)
    }

    /// The highest generation that a Node reports for a directory. A restored PV may have a lower one.
    pub(crate) async fn reported_generation(&self, directory: &str) -> anyhow::Result<u64> {
        let nodes = call::list(&self.client, "/api/v1/nodes").await;
        let nodes = nodes.context("failed to list the Nodes")?;
        let reported = |node| local_volume::reported_generation(node, directory);
        Ok(nodes.iter().map(reported).max().unwrap_or(0))
    }

    /// Another node that has the newest copy of a directory, although no PV leads there.
    pub(crate) async fn newest_elsewhere(&self, directory: &str) -> anyhow::Result<Option<String>> {
        let nodes = call::list(&self.client, "/api/v1/nodes").await;
        let nodes = nodes.context("failed to list the Nodes")?;
        let current = self.generation(directory);
        let named = self.own(directory).and_then(|it| it.newest_copy.as_deref());
        let newest = nodes.iter().find(|node| {
            local_volume::reported_generation(node, directory) > current
                || named == Some(call::text(node, "/metadata/name"))
        });
        let name = newest.map(|it| call::text(it, "/metadata/name")).or(named);
        Ok(name.filter(|it| *it != self.node).map(str::to_owned))
    }

    /// One message for each PV that leads to the wrong copy, as far as this node's `volumes` tell.
    pub(crate) fn conflicts(&self, volumes: &Volumes) -> Vec<String> {
        let needed = self.provisioned.iter().filter(|it| !it.is_released);
        let conflict = |volume: &Volume| {
            let error = volumes.check_copy(volume, &self.node).err()?;
            Some(format!("{}: {error}", volume.record.persistent_volume))
        };
        needed.filter_map(conflict).collect()
    }

    /// Has a claim that waits for its first pod provisioned on this node.
    pub(crate) async fn provision(&self, claim: &str) -> anyhow::Result<Volume> {
        self.check_admin()?;
        let found = self.claim(claim).await?;
        let found = found.with_context(|| format!("there is no claim {claim}: create it first"))?;
        let selected = found["metadata"]["annotations"][SELECTED_NODE].as_str();
        ensure!(
            found["spec"]["volumeName"].is_null() && selected.is_none_or(|it| it == self.node),
            "the claim {claim} has a volume that is not a local volume of this node"
        );
        let class = call::text(&found, "/spec/storageClassName");
        let class = call::find(&self.client, CLASS.collection, class).await?;
        ensure!(
            class.is_some_and(|it| it["provisioner"] == PROVISIONER),
            "the StorageClass of the claim {claim} does not provide local volumes"
        );
        self.select_node(claim).await?;
        let name = format!("pvc-{}", call::text(&found, "/metadata/uid"));
        let waiting = async {
            loop {
                let object = call::find(&self.client, VOLUMES, &name).await?;
                match object.as_ref().and_then(decode) {
                    Some(volume) if !volume.is_pending => return anyhow::Ok(volume),
                    _ => tokio::time::sleep(POLL_INTERVAL).await,
                }
            }
        };
        let provisioned = tokio::time::timeout(PROVISION_TIMEOUT, waiting).await;
        provisioned.map_err(|_| anyhow!("the claim {claim} got no local volume: see its Events"))?
    }

    /// Checks that [`adopt`](Self::adopt) may replace the PV of a volume that is on another node.
    pub(crate) async fn check_move(
        &self,
        volume: &Volume,
        is_requested: bool,
    ) -> anyhow::Result<()> {
        let (name, node) = (&volume.record.persistent_volume, &volume.node);
        ensure!(
            is_requested,
            "the PersistentVolume {name} is on node {node}: pass --move to replace it with one on this node"
        );
        self.check_admin()?;
        let Some((namespace, claim)) = volume.record.claim.split_once('/') else {
            return Ok(());
        };
        let pods = Resource::core("pods", "Pod", true).collection(namespace);
        for pod in call::list(&self.client, &pods).await? {
            let mut volumes = call::array(&pod, "/spec/volumes").iter();
            let pod_name = call::text(&pod, "/metadata/name");
            let has_claim = volumes.any(|it| {
                it["persistentVolumeClaim"]["claimName"] == claim
                    || format!("{pod_name}-{}", call::text(it, "/name")) == claim
                        && it["ephemeral"].is_object()
            });
            let has_ended = matches!(call::text(&pod, "/status/phase"), "Succeeded" | "Failed");
            if has_claim && !has_ended && pod["spec"]["nodeName"] == *node {
                bail!("the pod {namespace}/{pod_name} uses {name} on node {node}: stop it first");
            }
        }
        Ok(())
    }

    /// Creates the PV of a volume on this node, in place of one of that name, and gives both `generation`. Returns
    /// what the user must do next.
    ///
    /// If it is interrupted, the volume is an orphan whose record has all that a second call needs.
    pub(crate) async fn adopt(
        &self,
        disk: &Locked,
        record: &Record,
        generation: u64,
    ) -> anyhow::Result<String> {
        self.place(disk, record, generation, || {
            Ok(disk.set_generation(generation)?)
        })
        .await
    }

    /// As [`adopt`](Self::adopt), for a volume on any machine. `mark` runs before the old PV is removed.
    pub(crate) async fn place(
        &self,
        disk: &Disk,
        record: &Record,
        generation: u64,
        mark: impl FnOnce() -> anyhow::Result<()>,
    ) -> anyhow::Result<String> {
        let (name, claim_name) = (&record.persistent_volume, &record.claim);
        let node =
            call::get_metadata(&self.client, &format!("/api/v1/nodes/{}", self.node)).await?;
        let placement = Placement {
            node: &self.node,
            host_name: call::text(&node, "/metadata/labels/kubernetes.io~1hostname"),
            disk,
        };
        let claim = self.claim(claim_name).await?;
        let bound = claim.as_ref().map(|it| call::text(it, "/spec/volumeName"));
        let is_bound = bound == Some(name);
        let uid = claim.as_ref().map(|it| call::text(it, "/metadata/uid"));
        let (namespace, short) = split_claim(claim_name)?;
        let reference = ObjectReference {
            api_version: Some("v1".to_owned()),
            kind: Some("PersistentVolumeClaim".to_owned()),
            namespace: Some(namespace.to_owned()),
            name: Some(short.to_owned()),
            // Without it the PV is reserved for the next claim of that name.
            uid: uid.filter(|_| is_bound).map(str::to_owned),
            ..ObjectReference::default()
        };
        let mut object = manifest(record, &placement, &reference);
        if generation > 0 {
            object["metadata"]["annotations"][GENERATION] = generation.to_string().into();
        }
        let old = call::find(&self.client, VOLUMES, name).await?;
        if let Some(old) = &old {
            keep_settings(&mut object, old);
        } else if !record.storage_class.is_empty() {
            let class = call::find(&self.client, CLASS.collection, &record.storage_class).await?;
            if class.as_ref().is_some_and(local_volume::asks_for_quota) {
                object["metadata"]["annotations"][local_volume::QUOTA] = "true".into();
            }
        }
        // What a policy or a webhook rejects must not cost the old PV.
        match call::create(&self.client, &format!("{VOLUMES}?dryRun=All"), &object).await {
            Err(error) if !error.is_already_exists() => return Err(error.into()),
            _ => {}
        }
        mark()?;
        if let Some(old) = &old {
            self.remove(old).await?;
        }
        call::create(&self.client, VOLUMES, &object).await?;
        let outcome = match bound {
            _ if is_bound => {
                self.select_node(claim_name).await?;
                format!(
                    "The volume of the claim {claim_name} is on node {}.",
                    self.node
                )
            }
            None => format!("Create the claim {claim_name} to use it."),
            Some("") => format!("It is reserved for the claim {claim_name}."),
            Some(other) => format!(
                "The claim {claim_name} has the volume {other}: delete the claim and create it again to get this one."
            ),
        };
        Ok(match local_volume::missing_quotas(&object, &node) {
            Some(error) => format!("{outcome} No pod can mount it yet, because {error}."),
            None => outcome,
        })
    }

    pub(crate) fn check_admin(&self) -> anyhow::Result<()> {
        ensure!(
            self.is_admin,
            "this node may not change PersistentVolumes: pass --kubeconfig with a copy of a server's admin.kubeconfig"
        );
        Ok(())
    }

    /// Deletes a PV and leaves its data.
    async fn remove(&self, volume: &Value) -> anyhow::Result<()> {
        let path = format!("{VOLUMES}/{}", call::text(volume, "/metadata/name"));
        let uid = call::text(volume, "/metadata/uid");
        let options = call::delete_options(Propagation::Background, uid, "");
        call::delete(&self.client, &path, &options).await?;
        let release = |object: &mut Value| {
            object["metadata"]["finalizers"] = json!([]);
            Ok(object["metadata"]["uid"] == uid)
        };
        call::edit(&self.client, &path, release).await?;
        Ok(())
    }

    async fn claim(&self, claim: &str) -> anyhow::Result<Option<Value>> {
        match call::get(&self.client, &claim_path(claim)?).await {
            Err(error) if error.is_not_found() => Ok(None),
            found => Ok(Some(found?)),
        }
    }

    async fn select_node(&self, claim: &str) -> anyhow::Result<()> {
        let select = |object: &mut Value| {
            object["metadata"]["annotations"][SELECTED_NODE] = self.node.as_str().into();
            Ok(true)
        };
        call::edit(&self.client, &claim_path(claim)?, select).await?;
        Ok(())
    }
}

/// Whether `name` is a volume's PV, or its claim as `namespace/name`.
pub(crate) fn is_named(record: &Record, name: &str) -> bool {
    !name.is_empty() && (record.persistent_volume == name || record.claim == name)
}

/// Splits `namespace/name`.
pub(crate) fn split_claim(claim: &str) -> anyhow::Result<(&str, &str)> {
    let is_name = |name: &str| name.starts_with(char::is_alphanumeric) && !name.contains('/');
    let parts = claim
        .split_once('/')
        .filter(|it| is_name(it.0) && is_name(it.1));
    parts.with_context(|| format!("{claim:?} is not a claim: expected NAMESPACE/NAME"))
}

fn claim_path(claim: &str) -> anyhow::Result<String> {
    let (namespace, name) = split_claim(claim)?;
    let claims = Resource::core("persistentvolumeclaims", "PersistentVolumeClaim", true);
    Ok(claims.object(namespace, name))
}

/// Copies the user's labels, annotations and mount options from the PV that `new` replaces.
fn keep_settings(new: &mut Value, old: &Value) {
    for field in ["labels", "annotations"] {
        for (key, value) in old["metadata"][field].as_object().into_iter().flatten() {
            if !key.starts_with("pintle.io/") || key == local_volume::QUOTA {
                new["metadata"][field][key] = value.clone();
            }
        }
    }
    if let Some(options) = old["spec"].get("mountOptions") {
        new["spec"]["mountOptions"] = options.clone();
    }
}

fn decode(object: &Value) -> Option<Volume> {
    Volume::of(serde_json::from_value::<PersistentVolume>(object.clone()).ok()?)
}

async fn read_config(path: &Path) -> anyhow::Result<Config> {
    let failed = || format!("failed to read {}", path.display());
    let file = match path.ends_with("admin.kubeconfig") {
        true => crate::state::admin_kubeconfig::read(path),
        false => reconcile::client::read_kubeconfig(path),
    };
    let file = file.with_context(failed)?;
    let config = reconcile::client::config(file).await;
    config.with_context(failed)
}
