//! Tests of metric names and labels.

use std::time::Instant;

use http::Method;
use prometheus::TextEncoder;

use super::{Metrics, RequestLabels};
use crate::chain::info::{Info, ListQuery};
use crate::storage::timings::Operation;

fn rendered(metrics: &Metrics) -> String {
    let mut text = String::new();
    let families = metrics.table.0.gather();
    TextEncoder::new()
        .encode_utf8(&families, &mut text)
        .unwrap();
    text
}

#[test]
fn requests_have_upstreams_labels() {
    let metrics = Metrics::default();
    let path = "/apis/apps/v1/namespaces/a/deployments";
    let info = Info::read(&Method::GET, path, ListQuery::default());
    let labels = RequestLabels::resource(&info, false, false);
    metrics
        .requests
        .record_response(&labels, 200, Instant::now());
    let info = Info::read(
        &Method::PATCH,
        "/api/v1/namespaces/a/pods/p/status",
        ListQuery::default(),
    );
    let labels = RequestLabels::resource(&info, true, true);
    metrics
        .requests
        .record_response(&labels, 409, Instant::now());
    let info = Info::read(&Method::GET, "/nowhere/at/all", ListQuery::default());
    metrics
        .requests
        .record_response(&RequestLabels::path(&info), 404, Instant::now());
    let text = rendered(&metrics);
    for line in [
        "apiserver_request_total{code=\"200\",component=\"apiserver\",dry_run=\"\",group=\"apps\",resource=\"deployments\",scope=\"namespace\",subresource=\"\",verb=\"LIST\",version=\"v1\"} 1",
        "apiserver_request_total{code=\"409\",component=\"apiserver\",dry_run=\"All\",group=\"\",resource=\"pods\",scope=\"resource\",subresource=\"status\",verb=\"APPLY\",version=\"v1\"} 1",
        "apiserver_request_total{code=\"404\",component=\"apiserver\",dry_run=\"\",group=\"\",resource=\"\",scope=\"\",subresource=\"\",verb=\"GET\",version=\"\"} 1",
    ] {
        assert!(text.contains(line), "{line}\n{text}");
    }
}

#[test]
fn counts_requests_in_flight() {
    let metrics = Metrics::default();
    let gauge = |count: u8| {
        format!("apiserver_current_inflight_requests{{request_kind=\"mutating\"}} {count}")
    };
    let running = metrics.requests.start(&Method::POST);
    assert!(rendered(&metrics).contains(&gauge(1)));
    drop(running);
    assert!(rendered(&metrics).contains(&gauge(0)));
}

#[test]
fn etcd_requests_are_labelled_by_resource() {
    let metrics = Metrics::default();
    let now = Instant::now();
    metrics.store.ended(
        Operation::Create,
        b"/registry/services/specs/a/b",
        now,
        true,
    );
    metrics.store.ended(
        Operation::Get,
        b"/registry/example.com/things/a/b",
        now,
        false,
    );
    let text = rendered(&metrics);
    for line in [
        "etcd_requests_total{group=\"\",operation=\"create\",resource=\"services\"} 1",
        "etcd_request_duration_seconds_count{group=\"\",operation=\"create\",resource=\"services\"} 1",
        "etcd_request_errors_total{group=\"example.com\",operation=\"get\",resource=\"things\"} 1",
    ] {
        assert!(text.contains(line), "{line}\n{text}");
    }
}

#[tokio::test]
async fn the_sli_leaves_out_waits_and_counts_parallel_ones_once() {
    use crate::wait_time;
    let metrics = Metrics::default();
    let info = Info::read(&Method::POST, "/api/v1/namespaces", ListQuery::default());
    let start = Instant::now();
    let at = |hours: u64| start + std::time::Duration::from_secs(hours * 3600);
    wait_time::scope(async {
        for (from, to) in [(0, 1), (0, 2), (3, 4)] {
            wait_time::add(at(from), at(to));
        }
        assert_eq!(wait_time::total(), at(3) - start);
        metrics
            .requests
            .record_response(&RequestLabels::resource(&info, false, false), 201, start);
    })
    .await;
    let line = "apiserver_request_sli_duration_seconds_sum{component=\"apiserver\",group=\"\",resource=\"namespaces\",scope=\"resource\",subresource=\"\",verb=\"POST\",version=\"v1\"} 0\n";
    assert!(rendered(&metrics).contains(line));
}

#[test]
fn api_service_outage_counts_once_and_deletion_removes_its_gauge() {
    let metrics = Metrics::default();
    for reason in [Some("Down"), None, Some("Down"), Some("Down")] {
        metrics.aggregator.update([("v1.a", reason)].into_iter());
    }
    let text = rendered(&metrics);
    assert!(text.contains("aggregator_unavailable_apiservice{name=\"v1.a\"} 1"));
    assert!(
        text.contains("aggregator_unavailable_apiservice_total{name=\"v1.a\",reason=\"Down\"} 1")
    );
    metrics.aggregator.update([].into_iter());
    assert!(!rendered(&metrics).contains("aggregator_unavailable_apiservice{"));
}
