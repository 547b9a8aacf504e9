//! Secrets of type `kubernetes.io/service-account-token`.

use serde_json::json;

use crate::cluster::Cluster;

pub(crate) async fn follow_their_accounts(cluster: &Cluster) {
    let namespace = "/api/v1/namespaces/default";
    let account = json!({"metadata": {"name": "robot"}});
    cluster
        .create(&format!("{namespace}/serviceaccounts"), account)
        .await;
    let secret = json!({
        "type": "kubernetes.io/service-account-token",
        "metadata": {"name": "robot", "annotations": {"kubernetes.io/service-account.name": "robot"}},
    });
    cluster
        .create(&format!("{namespace}/secrets"), secret)
        .await;
    let path = format!("{namespace}/secrets/robot");
    let secret = cluster
        .wait_for(&path, |secret| secret["data"]["token"].is_string())
        .await;
    assert!(credentials::secret_data(&secret, "ca.crt").contains("BEGIN CERTIFICATE"));
    let review = json!({"spec": {"token": credentials::secret_data(&secret, "token")}});
    let review = cluster
        .create("/apis/authentication.k8s.io/v1/tokenreviews", review)
        .await;
    assert_eq!(
        review["status"]["user"]["username"],
        "system:serviceaccount:default:robot"
    );
    cluster
        .delete(&format!("{namespace}/serviceaccounts/robot"))
        .await;
    cluster.wait_for_deletion(&path).await;
}
