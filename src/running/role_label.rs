//! The role label of a server's Node, which a kubelet may not set itself.

use std::time::Duration;

use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client};
use reconcile::informer::wait_for;
use reconcile::{FailureLog, call};

pub(crate) const LABEL: &str = addons::nodes::SERVER_LABEL;
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Labels the Node each time that it is registered. The gateway tells servers from workers by the label.
pub(crate) async fn set(admin: Client, name: String) {
    let mut labeled_uid = String::new();
    loop {
        let new_uid = |node: Option<&Node>| {
            let uid = node?.metadata.uid.clone()?;
            (uid != labeled_uid).then_some(uid)
        };
        labeled_uid = wait_for(Api::<Node>::all(admin.clone()), &name, new_uid).await;
        label(&admin, &name).await;
    }
}

/// A value that the user has given the label stays.
async fn label(admin: &Client, name: &str) {
    let (path, failures) = (format!("/api/v1/nodes/{name}"), FailureLog::default());
    let add = |node: &mut serde_json::Value| {
        let value = &mut node["metadata"]["labels"][LABEL];
        let is_missing = value.is_null();
        if is_missing {
            *value = "".into();
        }
        Ok(is_missing)
    };
    while let Err(error) = call::edit(admin, &path, add).await {
        failures.transient("set the role label of node", name, error);
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}
