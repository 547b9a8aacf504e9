//! Prometheus process metrics: memory, CPU time and open file descriptors, read from `/proc` on each scrape.

use osutil::process::{self, Stat};
use prometheus::{Counter, Gauge, IntGauge};
use telemetry::registry::register;

use crate::metric_table::MetricTable;

#[derive(Debug)]
pub(super) struct Process {
    cpu_seconds: Counter,
    resident_bytes: IntGauge,
    virtual_bytes: IntGauge,
    open_files: IntGauge,
    files_max: IntGauge,
}

impl Process {
    #[rustfmt::skip]
    pub(super) fn new(table: &MetricTable) -> Self {
        let start = register(&table.0, Gauge::new("process_start_time_seconds",
            "Start time of the process, in seconds since the Unix epoch."));
        start.set(process::start_time().unwrap_or_default().as_secs_f64());
        Self {
            cpu_seconds: register(&table.0, Counter::new("process_cpu_seconds_total",
                "CPU time used by the process, in seconds.")),
            resident_bytes: table.gauge("process_resident_memory_bytes", "Resident memory in bytes."),
            virtual_bytes: table.gauge("process_virtual_memory_bytes", "Virtual memory in bytes."),
            open_files: table.gauge("process_open_fds", "File descriptors that this process has open."),
            files_max: table.gauge("process_max_fds", "Limit on open file descriptors."),
        }
    }

    /// Refreshes all process metrics. One that cannot be read keeps its value.
    pub(super) fn refresh(&self) {
        if let Some(stat) = Stat::read() {
            let increase = stat.cpu.as_secs_f64() - self.cpu_seconds.get();
            self.cpu_seconds.inc_by(increase.max(0.0));
            set(&self.resident_bytes, stat.resident_bytes);
            set(&self.virtual_bytes, stat.virtual_bytes);
        }
        if let Some(count) = process::open_fds() {
            set(&self.open_files, count);
        }
        set(&self.files_max, process::max_fds());
    }
}

fn set(gauge: &IntGauge, value: u64) {
    gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
}
