//! The process itself: memory, processor time, open files. Read from `/proc` when asked for.

use super::Error;
use super::register::Register;
use osutil::process::{self, Stat};
use prometheus::{Counter, Gauge, IntGauge};

pub(super) struct Process {
    cpu_seconds: Counter,
    resident_bytes: IntGauge,
    virtual_bytes: IntGauge,
    virtual_bytes_max: Gauge,
    open_files: IntGauge,
    files_max: IntGauge,
    fd_used: IntGauge,
    fd_limit: IntGauge,
    threads: IntGauge,
    network_received: Counter,
    network_sent: Counter,
}

impl Process {
    pub(super) fn new(r: &mut Register) -> Result<Self, Error> {
        let start = "process_start_time_seconds";
        let start = r.add(Gauge::new(
            start,
            "The Unix time at which the process started.",
        ))?;
        start.set(process::start_time().unwrap_or_default().as_secs_f64());
        let max = "process_virtual_memory_max_bytes";
        let received = "process_network_receive_bytes_total";
        let sent = "process_network_transmit_bytes_total";
        Ok(Self {
            cpu_seconds: r.add(Counter::new(
                "process_cpu_seconds_total",
                "Processor time used.",
            ))?,
            resident_bytes: r.gauge("process_resident_memory_bytes", "Memory in RAM.")?,
            virtual_bytes: r.gauge("process_virtual_memory_bytes", "Memory mapped.")?,
            virtual_bytes_max: r.add(Gauge::new(max, "Memory that may be mapped."))?,
            open_files: r.gauge("process_open_fds", "Open files.")?,
            files_max: r.gauge("process_max_fds", "Files that may be open.")?,
            fd_used: r.gauge("os_fd_used", "Open files.")?,
            fd_limit: r.gauge("os_fd_limit", "Files that may be open.")?,
            threads: r.gauge("go_threads", "Threads of the process.")?,
            network_received: r.add(Counter::new(received, "Bytes received by the machine."))?,
            network_sent: r.add(Counter::new(sent, "Bytes sent by the machine."))?,
        })
    }

    /// Reads all figures anew. What cannot be read keeps its value.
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

/// Sets a counter that is kept elsewhere.
fn raise(counter: &Counter, value: f64) {
    let more = value - counter.get();
    if more > 0.0 {
        counter.inc_by(more);
    }
}

fn set(gauge: &IntGauge, value: u64) {
    gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
}
