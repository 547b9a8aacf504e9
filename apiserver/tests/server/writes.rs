//! The write verbs and the strategies of kinds. Each test runs the cases of one module on one server.

mod concurrency;
mod deletion;
mod generic;
mod kinds;
mod pods;
mod scale;
pub(crate) mod sections;
mod services;

use serde_json::{Value, json};

use crate::support::{ApiServer, Client};

const CORE: &str = "/api/v1/namespaces/default";
const APPS: &str = "/apis/apps/v1/namespaces/default";

#[tokio::test(flavor = "multi_thread")]
async fn generic_verbs() {
    let server = ApiServer::start(&[]).await;
    let client = &server.client;
    generic::create_ignores_what_the_server_sets(client).await;
    generic::update_checks_identity(client).await;
    generic::undecodable_patches_are_rejected(client).await;
    generic::a_dry_run_is_defaulted_like_a_stored_object(client).await;
    generic::a_float_is_no_integer_in_a_merge_patch(client).await;
    deletion::the_last_finalizer_deletes(client).await;
    deletion::namespaces_terminate_first(client).await;
    deletion::custom_resources_go_before_their_crd(client).await;
    deletion::only_unreadable_objects_are_deleted_unsafely(&server).await;
    scale::apply_owns_the_replicas(client).await;
    concurrency::conflicting_puts_each_write_their_own_body(client).await;
    concurrency::node_leases_get_their_own_results_and_revisions(client).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn strategies() {
    let server = ApiServer::start(&[]).await;
    let client = &server.client;
    kinds::generations(client).await;
    kinds::approval_is_separate_from_signing(client).await;
    kinds::admin_access_needs_a_labelled_namespace(client).await;
    kinds::device_taints_record_when_their_effect_began(client).await;
    kinds::a_held_crd_reports_that_its_objects_are_gone(client).await;
    pods::binding_and_eviction(client).await;
    pods::a_status_patch_defaults_the_status_and_keeps_the_spec(client).await;
    services::allocations_follow_the_service(client).await;
    services::a_rejected_service_is_not_charged(client).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn by_section() {
    let flags = [
        "--authorization-mode=AlwaysAllow",
        "--enable-admission-plugins=NodeRestriction",
        "--disable-admission-plugins=ServiceAccount",
    ];
    let server = ApiServer::start(&flags).await;
    let client = &server.client;
    sections::a_pod_from_creation_to_deletion(client).await;
    sections::workload_status_keeps_the_spec_and_its_managers(client).await;
    sections::heartbeats_of_a_node(client).await;
    sections::renewals_of_an_upstream_kubelet(client).await;
    sections::addresses_change_at_random(client).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_short_paths() {
    let flags = [
        "--disable-admission-plugins=ServiceAccount",
        "--short-paths=false",
    ];
    let server = crate::support::Environment::new()
        .start_pintle(&flags)
        .await
        .unwrap();
    sections::none_without_short_paths(&server.client).await;
}

fn deployment(name: &str) -> Value {
    json!({
        "metadata": {"name": name},
        "spec": {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "template": template(name)},
    })
}

fn template(app: &str) -> Value {
    json!({"metadata": {"labels": {"app": app}}, "spec": {"containers": [{"name": "c", "image": "i"}]}})
}

async fn merge(client: &Client, path: &str, patch: Value) -> Value {
    client.patch(path, "merge", &patch).await.ok()
}
