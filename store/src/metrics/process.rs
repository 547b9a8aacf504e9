//! Process metrics (`process_*`): memory, CPU time and file descriptors, read from `/proc` at each scrape.

use super::Error;
use super::register::{Register, table};
use osutil::process::{self, Stat};
use prometheus::{Counter, Gauge, IntGauge};

table! {
    /// Those that Go's exporter has of every process.
    pub(super) struct Process {
        cpu_seconds: Counter = float_counter("process_cpu_seconds_total", "User and system CPU time used, in seconds.");
        resident_bytes: IntGauge = gauge("process_resident_memory_bytes", "Resident memory, in bytes.");
        virtual_bytes: IntGauge = gauge("process_virtual_memory_bytes", "Virtual memory, in bytes.");
        virtual_bytes_max: Gauge = float_gauge("process_virtual_memory_max_bytes", "Limit on virtual memory, in bytes.");
        open_files: IntGauge = gauge("process_open_fds", "Open file descriptors.");
        files_max: IntGauge = gauge("process_max_fds", "Limit on open file descriptors.");
        fd_used: IntGauge = gauge("os_fd_used", "Open file descriptors.");
        fd_limit: IntGauge = gauge("os_fd_limit", "Limit on open file descriptors.");
        threads: IntGauge = gauge("go_threads", "Threads of the process.");
        network_received: Counter = float_counter("process_network_receive_bytes_total", "Network bytes received by the host.");
        network_sent: Counter = float_counter("process_network_transmit_bytes_total", "Network bytes sent by the host.");
        failed_ca_reloads: Counter = float_counter("pintle_ca_reload_failures_total", "Versions of a trusted CA file that could not be used.");
        start_time: Gauge = float_gauge("process_start_time_seconds", "Start time of the process, in seconds since the Unix epoch.");
    }
}

impl Process {
    pub(super) fn new(r: &mut Register) -> Result<Self, Error> {
        let metrics = Self::register(r)?;
        let started = process::start_time().unwrap_or_default();
        metrics.start_time.set(started.as_secs_f64());
        Ok(metrics)
    }

    /// Refreshes all metrics. One that cannot be read keeps its value.
    pub(super) fn refresh(&self) {
        if let Some(stat) = Stat::read() {
            raise(&self.cpu_seconds, stat.cpu.as_secs_f64());
            set(&self.threads, stat.threads);
            set(&self.virtual_bytes, stat.virtual_bytes);
            set(&self.resident_bytes, stat.resident_bytes);
        }
        if let Some(count) = process::open_fds() {
            set(&self.open_files, count);
            set(&self.fd_used, count);
        }
        raise(&self.failed_ca_reloads, tls::failed_reloads() as f64);
        let limit = process::max_fds();
        set(&self.files_max, limit);
        set(&self.fd_limit, limit);
        self.virtual_bytes_max
            .set(process::max_virtual_bytes() as f64);
        if let Some((received, sent)) = process::network_bytes() {
            raise(&self.network_received, received as f64);
            raise(&self.network_sent, sent as f64);
        }
    }
}

/// Advances a counter to an externally tracked total.
fn raise(counter: &Counter, value: f64) {
    let more = value - counter.get();
    if more > 0.0 {
        counter.inc_by(more);
    }
}

fn set(gauge: &IntGauge, value: u64) {
    gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
}
