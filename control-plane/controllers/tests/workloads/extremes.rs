//! Valid objects with extreme dates, durations and sizes stop no controller.

use reconcile::call;
use serde_json::json;

use crate::cluster::Cluster;

const FAR: &str = "9999-12-31T23:59:59Z";

pub(crate) async fn far_dates(cluster: &Cluster) {
    let all = "/apis/apps/v1/namespaces/default/deployments";
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "far"}, "spec": {
        "minReadySeconds": 5, "selector": {"matchLabels": {"app": "far"}}, "template": {
            "metadata": {"labels": {"app": "far"}, "creationTimestamp": FAR},
            "spec": {"containers": [{"name": "c", "image": "i", "env": [{"name": "UNTIL", "value": FAR}]}]}}}});
    let created = cluster.create(all, deployment).await;
    let path = format!("{all}/far");
    let ready = cluster
        .wait_for(&path, |it| it["status"]["readyReplicas"] == 1)
        .await;
    assert_eq!(ready["spec"], created["spec"]);
    let pods = cluster.pods("app=far", |pods| pods.len() == 1).await;
    assert_eq!(pods[0]["spec"]["containers"][0]["env"][0]["value"], FAR);

    // minReadySeconds is added to this time.
    let pod = format!(
        "/api/v1/namespaces/default/pods/{}",
        call::text(&pods[0], "/metadata/name")
    );
    call::edit_at(&cluster.client, &pod, &format!("{pod}/status"), |pod| {
        pod["status"]["conditions"][0]["lastTransitionTime"] = FAR.into();
        Ok(true)
    })
    .await
    .unwrap();
    cluster
        .edit(&path, |it| it["spec"]["replicas"] = 2.into())
        .await;
    cluster
        .wait_for(&path, |it| it["status"]["readyReplicas"] == 2)
        .await;
    cluster.delete(&path).await;
    cluster.pods("", <[_]>::is_empty).await;
}

pub(crate) async fn long_deadlines(cluster: &Cluster) {
    let all = "/apis/batch/v1/namespaces/default/cronjobs";
    let cron = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "long"}, "spec": {
        "schedule": "@every 1s", "concurrencyPolicy": "Forbid", "startingDeadlineSeconds": i64::MAX,
        "jobTemplate": {"spec": {"activeDeadlineSeconds": i64::MAX, "template": {
            "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}}}}}});
    cluster.create(all, cron).await;
    let jobs = "/apis/batch/v1/namespaces/default/jobs";
    cluster
        .wait_for(jobs, |jobs| jobs["items"][0]["status"]["ready"] == 1)
        .await;
    cluster.delete(&format!("{all}/long")).await;
    cluster.pods("", <[_]>::is_empty).await;
}

pub(crate) async fn too_many_claim_templates(cluster: &Cluster) {
    let all = "/apis/apps/v1/namespaces/default/statefulsets";
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}});
    let claims = (0..257).map(|n| json!({"metadata": {"name": format!("c{n}")}, "spec": spec}));
    let labels = json!({"app": "wide"});
    let set = json!({"metadata": {"name": "wide"}, "spec": {
        "selector": {"matchLabels": labels}, "volumeClaimTemplates": Vec::from_iter(claims),
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "i"}]}}}});
    cluster.create(all, set).await;
    let events = "/api/v1/namespaces/default/events?fieldSelector=involvedObject.name=wide";
    let expected = "failed to create a pod: 257 volumeClaimTemplates exceed the limit of 256";
    cluster
        .wait_for(events, |events| events["items"][0]["message"] == expected)
        .await;
    let claims = "/api/v1/namespaces/default/persistentvolumeclaims?labelSelector=app=wide";
    assert_eq!(cluster.get(claims).await["items"], json!([]));
    cluster.delete(&format!("{all}/wide")).await;
}
