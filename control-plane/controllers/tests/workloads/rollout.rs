//! Deployment rollouts, driven by kubectl.

use reconcile::call;
use serde_json::Value;

use crate::cluster::Cluster;

pub(crate) async fn by_kubectl(cluster: &Cluster) {
    let path = "/apis/apps/v1/namespaces/default/deployments/web";
    let kubectl = |line: &str| cluster.kubectl(line);
    assert_eq!(
        kubectl("create deployment web --image=one --replicas=4"),
        "deployment.apps/web created"
    );
    let done = |reported: String| {
        assert!(
            reported.ends_with("deployment \"web\" successfully rolled out"),
            "{reported}"
        );
    };
    done(kubectl("rollout status deployment/web --timeout=100s"));
    kubectl("set image deployment/web one=two");
    done(kubectl("rollout status deployment/web --timeout=100s"));
    let images = |pods: &[Value], image: &str| {
        let is_match =
            |pod: &Value| pod["spec"]["containers"][0]["image"] == image && !call::is_deleting(pod);
        pods.len() == 4 && pods.iter().all(is_match)
    };
    cluster.pods("app=web", |pods| images(pods, "two")).await;
    let reported = kubectl("rollout history deployment/web");
    assert!(
        reported.contains("\n1 ") && reported.contains("\n2 "),
        "{reported}"
    );
    assert_eq!(
        kubectl("rollout undo deployment/web"),
        "deployment.apps/web rolled back"
    );
    done(kubectl("rollout status deployment/web --timeout=100s"));
    cluster.pods("app=web", |pods| images(pods, "one")).await;
    let web = cluster.get(path).await;
    assert_eq!(
        web["metadata"]["annotations"]["deployment.kubernetes.io/revision"],
        "3"
    );
    assert_eq!(
        kubectl("rollout restart deployment/web"),
        "deployment.apps/web restarted"
    );
    done(kubectl("rollout status deployment/web --timeout=100s"));
    // While it is paused, only its size changes.
    kubectl("rollout pause deployment/web");
    kubectl("set image deployment/web one=three");
    kubectl("scale deployment/web --replicas=2");
    cluster
        .wait_for(path, |web| {
            web["status"]["replicas"] == 2 && web["status"]["updatedReplicas"].is_null()
        })
        .await;
    kubectl("rollout resume deployment/web");
    done(kubectl("rollout status deployment/web --timeout=100s"));
    let web = cluster.get(path).await;
    let conditions = call::array(&web, "/status/conditions");
    let mut reasons: Vec<_> = conditions
        .iter()
        .map(|it| call::text(it, "/reason"))
        .collect();
    reasons.sort_unstable();
    assert_eq!(
        reasons,
        ["MinimumReplicasAvailable", "NewReplicaSetAvailable"]
    );
    // All old pods terminate before a new one is created.
    kubectl(
        r#"patch deployment/web -p {"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}"#,
    );
    kubectl("set image deployment/web one=four");
    done(kubectl("rollout status deployment/web --timeout=100s"));
    kubectl("delete deployment/web");
    cluster.pods("app=web", <[_]>::is_empty).await;
}
