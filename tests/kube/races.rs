//! Races between multi-step requests and concurrent ones.

use futures::future::join_all;
use k8s_openapi::api::core::v1::{Pod, ServiceAccount};
use kube::api::{DeleteParams, PostParams, Preconditions};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config, ResourceExt as _};
use serde_json::{from_value, json};

use crate::cluster::Cluster;

mod long {
    use super::*;

    /// Such a deletion marks the pod first, and a kubelet that sees the mark removes it.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_deletion_without_grace_succeeds_when_another_finishes_it() {
        let cluster = Cluster::start();
        let kubeconfig = Kubeconfig::read_from(cluster.kubeconfig()).unwrap();
        let config =
            Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
        let client = Client::try_from(config.unwrap()).unwrap();
        let accounts: Api<ServiceAccount> = Api::namespaced(client.clone(), "default");
        let account = from_value(json!({"metadata": {"name": "crew"}})).unwrap();
        accounts
            .create(&PostParams::default(), &account)
            .await
            .unwrap();
        let pods: Api<Pod> = Api::namespaced(client, "default");
        let spec = json!({"nodeName": "n", "serviceAccountName": "crew", "containers": [{"name": "c", "image": "i"}]});
        let pod = from_value(json!({"metadata": {"name": "web"}, "spec": spec})).unwrap();
        let at_once = DeleteParams::default().grace_period(0);
        for _ in 0..50 {
            let created = pods.create(&PostParams::default(), &pod).await.unwrap();
            let version: u64 = created.resource_version().unwrap().parse().unwrap();
            let if_marked = at_once.clone().preconditions(Preconditions {
                resource_version: Some((version + 1).to_string()),
                uid: None,
            });
            let rivals = (0..4).map(|_| async {
                let is_early =
                    |error| matches!(error, kube::Error::Api(status) if status.code == 409);
                while pods.delete("web", &if_marked).await.is_err_and(is_early) {}
            });
            let first = async { pods.delete("web", &at_once).await.unwrap() };
            tokio::join!(first, join_all(rivals));
        }
    }
}
