//! Copies what the cluster grants to the data directory, so that a restore knows it even when the store is lost.

use std::convert::Infallible;
use std::path::Path;
use std::time::{Duration, Instant};

use addons::informer::{Changes, Informer, RETRY_INTERVAL, in_process};
use apiserver::storage::Route;
use kube::Client;
use kube::api::DynamicObject;
use reconcile::discovery::Resource;
use reconcile::{FailureLog, informer};
use serde_json::json;

use crate::operations::backup::grants::{Grants, TOKEN_TYPE};
use crate::operations::backup::name::cluster_of;
use crate::operations::backup::permissions::Present;
use crate::operations::cluster_record;

const RBAC: &str = "rbac.authorization.k8s.io";
/// By their groups.
const KINDS: [(&str, &str); 7] = [
    ("", "Namespace"),
    ("", "ServiceAccount"),
    ("", "Secret"),
    (RBAC, "Role"),
    (RBAC, "ClusterRole"),
    (RBAC, "RoleBinding"),
    (RBAC, "ClusterRoleBinding"),
];
/// Each write is of the whole copy, so a pause of this many times its duration follows, within [`PAUSE`].
const PAUSE_FACTOR: u32 = 10;
const PAUSE: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(5)];

/// Keeps the copy for as long as it is polled.
pub(super) async fn keep(data_dir: &Path, store: Route, admin: Client) -> Infallible {
    let (changes, failures) = (Changes::default(), FailureLog::default());
    let informers = KINDS.map(|(group, kind)| watch(&changes, &admin, group, kind));
    for informer in &informers {
        informer.synced().await;
    }
    let mut set_aside = None;
    loop {
        let written = write(data_dir, store.clone(), &informers, &mut set_aside).await;
        let written = written.map_err(|error| format!("{error:#}"));
        failures.track("update", "the copy of the permissions", &written);
        match written {
            Ok(spent) => {
                tokio::time::sleep((spent * PAUSE_FACTOR).clamp(PAUSE[0], PAUSE[1])).await;
                changes.wait(None).await;
            }
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}

fn watch(changes: &Changes, admin: &Client, group: &str, kind: &'static str) -> Informer<Grants> {
    let plural = format!("{}s", kind.to_lowercase());
    let resource = Resource {
        group: group.to_owned(),
        ..Resource::core(&plural, kind, true)
    };
    let config = match kind {
        "Secret" => in_process().fields(&format!("type={TOKEN_TYPE}")),
        _ => in_process(),
    };
    let grants = move |object: DynamicObject| {
        let name = object.metadata.name.as_deref().unwrap_or_default();
        let key = match &object.metadata.namespace {
            Some(namespace) => format!("/registry/{plural}/{namespace}/{name}"),
            None => format!("/registry/{plural}/{name}"),
        };
        let mut object = json!(object);
        // The items of a list lack it.
        object["kind"] = kind.into();
        Grants::of_object(&key, &object)
    };
    changes.watch(informer::object_api(admin, &resource, ""), config, grants)
}

/// Returns how long the copy took to make. `set_aside` keeps what the last restore has left in it.
async fn write(
    data_dir: &Path,
    store: Route,
    informers: &[Informer<Grants>],
    set_aside: &mut Option<Grants>,
) -> anyhow::Result<Duration> {
    let revision = cluster_record::read(store).await?.read_at;
    let start = Instant::now();
    let cluster = cluster_of(data_dir)?.unwrap_or_default();
    let set_aside = set_aside.get_or_insert_with(|| {
        Present::of_copy(data_dir, &cluster).map_or_else(Grants::default, |it| it.set_aside)
    });
    let mut present = Present {
        cluster,
        set_aside: set_aside.clone(),
        revision,
        grants: Grants::default(),
    };
    for (_, grants) in informers.iter().flat_map(|it| it.all()) {
        present.grants.add(&grants);
    }
    present.write_copy(data_dir)?;
    Ok(start.elapsed())
}
