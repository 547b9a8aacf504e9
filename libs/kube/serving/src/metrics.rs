//! The body of `/metrics`: the metrics that this process's components have registered, and those of the process.

use api::version::{GIT_VERSION, MAJOR, MINOR};
use osutil::process::{self, Stat};
use telemetry::scrape::{Kind, Text};

use crate::server::{Response, respond};

/// The content type of the Prometheus text format.
pub(crate) const MEDIA: &str = "text/plain; version=0.0.4; charset=utf-8; escaping=underscores";

/// A response with all metrics.
#[must_use]
pub fn response() -> Response {
    respond(http::StatusCode::OK, MEDIA, render(|_| true))
}

/// Renders the registered metrics whose names `is_wanted` accepts, `kubernetes_build_info` and `process_*`.
#[must_use]
pub fn render(is_wanted: impl Fn(&str) -> bool) -> String {
    let mut families = prometheus::gather();
    families.retain(|family| is_wanted(family.name()));
    let mut text = Text::default();
    add_build_info(&mut text);
    add_process_metrics(&mut text);
    telemetry::registry::encode(&families) + &text.finish()
}

fn add_process_metrics(text: &mut Text) {
    let (stat, started) = (
        Stat::read().unwrap_or_default(),
        process::start_time().unwrap_or_default(),
    );
    let (received, sent) = process::network_bytes().unwrap_or_default();
    #[rustfmt::skip]
    let samples = [
        ("cpu_seconds_total", "User and system CPU time.", stat.cpu.as_secs_f64()),
        ("max_fds", "Limit on open file descriptors.", process::max_fds() as f64),
        ("network_receive_bytes_total", "Bytes received in the network namespace.", received as f64),
        ("network_transmit_bytes_total", "Bytes sent in the network namespace.", sent as f64),
        ("open_fds", "Open file descriptors.", process::open_fds().unwrap_or_default() as f64),
        ("resident_memory_bytes", "Resident memory.", stat.resident_bytes as f64),
        ("start_time_seconds", "Start of the process, as Unix time.", started.as_secs_f64()),
        ("virtual_memory_bytes", "Virtual memory.", stat.virtual_bytes as f64),
        ("virtual_memory_max_bytes", "Limit on virtual memory.", process::max_virtual_bytes() as f64),
    ];
    for (name, help, value) in samples {
        let kind = if name.ends_with("_total") {
            Kind::Counter
        } else {
            Kind::Gauge
        };
        text.family(&format!("process_{name}"), kind, help)
            .put(&[], value, None);
    }
}

/// Adds `kubernetes_build_info`, with the values of the API server's `/version`.
fn add_build_info(text: &mut Text) {
    let (major, minor) = (MAJOR.to_string(), MINOR.to_string());
    let arch = gocompat::runtime::arch();
    let platform = format!("linux/{arch}");
    let labels = [
        ("build_date", "1970-01-01T00:00:00Z"),
        ("compiler", "rustc"),
        ("git_commit", ""),
        ("git_tree_state", "clean"),
        ("git_version", GIT_VERSION),
        ("go_version", ""),
        ("major", &major),
        ("minor", &minor),
        ("platform", &platform),
    ];
    let help = "Build and version information, as labels.";
    text.family("kubernetes_build_info", Kind::Gauge, help)
        .put(&labels, 1.0, None);
}
