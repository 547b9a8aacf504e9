//! Prometheus metrics and slow-request warnings of the apply loop.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use prometheus::local::LocalHistogram;

use super::{ApplyStats, CommandKind, suspect};
use crate::clock;
use crate::metrics::Metrics;
use crate::raft::Committed;

/// Records the apply loop's metrics and logs slow requests.
pub(super) struct ApplyMetrics {
    metrics: Arc<Metrics>,
    /// `--warning-apply-duration`.
    warn_after: Duration,
    /// Apply durations by command kind.
    durations: HashMap<CommandKind, LocalHistogram>,
    /// The commands of the batch that is being applied.
    commands: Vec<Bytes>,
}

impl ApplyMetrics {
    pub(super) fn new(metrics: Arc<Metrics>, warn_after: Duration) -> Self {
        Self {
            metrics,
            warn_after,
            durations: HashMap::new(),
            commands: Vec::new(),
        }
    }

    /// Keeps a batch's commands until it is recorded, and returns the time at which it begins.
    pub(super) fn begin(&mut self, batch: &[Committed]) -> Instant {
        self.commands
            .extend(batch.iter().map(|entry| entry.data.clone()));
        Instant::now()
    }

    /// Records a batch. Its commands are applied together, so they share its duration.
    pub(super) fn record(&mut self, stats: &ApplyStats, took: Duration) {
        let commands = self.commands.drain(..);
        let mvcc = &self.metrics.mvcc;
        mvcc.range.inc_by(stats.ranges);
        mvcc.put.inc_by(stats.puts);
        mvcc.delete.inc_by(stats.deletes);
        mvcc.txn.inc_by(stats.txns);
        mvcc.events.inc_by(stats.events);
        mvcc.put_size.add(stats.put_bytes as i64);
        let count: usize = stats.commands.iter().map(|(_, count)| count).sum();
        if count == 0 {
            return;
        }
        let share = took.as_secs_f64() / count as f64;
        for ((name, success), count) in &stats.commands {
            let durations = self.durations.entry((*name, *success)).or_insert_with(|| {
                let labels = ["v3", name, if *success { "true" } else { "false" }];
                let family = &self.metrics.server.apply_duration;
                family.with_label_values(&labels).local()
            });
            (0..*count).for_each(|_| durations.observe(share));
            durations.flush();
        }
        if took > self.warn_after {
            self.metrics.server.slow_apply.inc();
            tracing::warn!(
                took = ?took,
                "expected-duration" = ?self.warn_after,
                commands = count,
                request = suspect::describe(commands.as_slice()),
                "apply request took too long"
            );
        }
    }

    /// Records one slice of a physical compaction.
    pub(super) fn slice(&self, took: Duration) {
        let milliseconds = took.as_secs_f64() * 1e3;
        self.metrics.mvcc.compaction_pause.observe(milliseconds);
        self.metrics
            .mvcc
            .index_compaction_pause
            .observe(milliseconds);
    }

    /// Records a finished physical compaction.
    pub(super) fn compacted(&self, since: Option<Instant>) {
        let Some(since) = since else { return };
        let mvcc = &self.metrics.mvcc;
        mvcc.compaction_total
            .observe(since.elapsed().as_secs_f64() * 1e3);
        let now = clock::unix().as_secs();
        mvcc.compaction_last
            .set(i64::try_from(now).unwrap_or(i64::MAX));
    }
}
