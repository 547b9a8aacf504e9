//! Benchmark metrics: their names, units, and whether higher or lower is better.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A quantity that a run measures, in the order of the table's columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Metric {
    /// Operations completed per second of the measured window.
    OpsPerSecond,
    /// Median latency of an operation.
    P50Us,
    /// 99th percentile of the latency of an operation.
    P99Us,
    /// The 99th percentile relative to that without the measured background work.
    TimesQuietP99,
    /// How long the store's own work took beside the load.
    TookMs,
    /// The server's user and system time per operation, over all threads and the whole window. Like all process
    /// metrics, it is summed over the members.
    CpuUsPerOp,
    /// The rate at which the busiest of Pintle's single threads would use a whole core.
    BoundOpsPerSecond,
    /// CPU time relative to the first point of the sweep, in the same round.
    TimesFirstCpu,
    /// Bytes that the server wrote to disk, per operation. It includes one second after the window, so that deferred
    /// writes count.
    WrittenBytesPerOp,
    /// The server's resident memory one second after the window.
    RssMib,
    /// The highest resident memory since the start of the window.
    PeakRssMib,
    /// From starting the process to its client port accepting a connection.
    ListeningMs,
    /// From starting the process until `/readyz` returns 200.
    ReadyMs,
    /// The server's CPU time from its start until it was ready.
    StartCpuMs,
    /// The generator's own CPU time per operation; it shares the machine with the server.
    GeneratorCpuUsPerOp,
    /// The share of the machine's CPU that other processes used during the window. Timings are meaningful only if it is
    /// small.
    OthersCpuPercent,
    /// Elections of a leader during the window; every one of them stops a cluster for a moment.
    Elections,
    /// Operations rejected as too many requests, in per cent of those tried.
    RefusedPercent,
    /// Failed operations in per cent of those tried.
    ErrorPercent,
}

impl Metric {
    /// The metric's column header.
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::OpsPerSecond => "ops/s",
            Self::P50Us => "p50 ms",
            Self::P99Us => "p99 ms",
            Self::TimesQuietP99 => "p99 / quiet",
            Self::TookMs => "took ms",
            Self::CpuUsPerOp => "CPU us/op",
            Self::BoundOpsPerSecond => "bound ops/s",
            Self::TimesFirstCpu => "CPU / first",
            Self::WrittenBytesPerOp => "written B/op",
            Self::RssMib => "RSS MiB",
            Self::PeakRssMib => "peak MiB",
            Self::ListeningMs => "listening ms",
            Self::ReadyMs => "ready ms",
            Self::StartCpuMs => "start CPU ms",
            Self::GeneratorCpuUsPerOp => "generator us/op",
            Self::OthersCpuPercent => "others %",
            Self::Elections => "elections",
            Self::RefusedPercent => "refused %",
            Self::ErrorPercent => "errors %",
        }
    }

    /// Formats a value in the unit of the title.
    pub(crate) fn show(self, value: f64) -> String {
        let value = match self {
            Self::P50Us | Self::P99Us => value / 1_000.0,
            _ => value,
        };
        if value == 0.0 {
            "0".into()
        } else if value.abs() >= 1_000.0 {
            thousands(value)
        } else if value.abs() >= 100.0 {
            format!("{value:.0}")
        } else if value.abs() >= 10.0 {
            format!("{value:.1}")
        } else {
            format!("{value:.2}")
        }
    }

    /// Whether the ratio of ours to theirs is meaningful.
    pub(crate) fn is_compared(self) -> bool {
        !matches!(
            self,
            Self::GeneratorCpuUsPerOp
                | Self::BoundOpsPerSecond
                | Self::OthersCpuPercent
                | Self::Elections
                | Self::TimesFirstCpu
                | Self::RefusedPercent
                | Self::ErrorPercent
        )
    }

    /// Whether a value is meaningful without the other side's.
    pub(crate) fn stands_alone(self) -> bool {
        matches!(self, Self::TimesQuietP99 | Self::TimesFirstCpu)
    }

    /// Whether a greater value is better.
    pub(crate) fn more_is_better(self) -> bool {
        self == Self::OpsPerSecond
    }
}

/// `12345.6` as `12,346`.
fn thousands(value: f64) -> String {
    let digits = format!("{:.0}", value.abs());
    let mut text = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    if value < 0.0 {
        text.insert(0, '-');
    }
    text
}

/// The values of one row of one run.
pub(crate) type Measurements = BTreeMap<Metric, f64>;

/// One row of one run: most workloads have one, a workload with phases has one for each.
#[derive(Debug, Clone)]
pub struct Row {
    /// What was measured, the same on both sides and in every run.
    pub name: String,
    /// The measured values.
    pub figures: Measurements,
    /// The first error, if any.
    pub error: Option<String>,
}
