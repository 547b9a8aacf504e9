//! Measurement window: resource counters of the cluster and the generator, sampled at its start and end.

use std::time::Duration;

use tokio::time::Instant;

use crate::drive::Outcome;
use crate::metric::{Measurements, Metric, Row};
use crate::server::usage::{Usage, machine_busy};

/// The measured server processes, taken together.
pub(crate) trait Servers: Sync {
    /// Their total resource usage so far.
    fn usage(&self) -> anyhow::Result<Usage>;

    /// Resets their peak RSS.
    fn reset_peak(&self) -> anyhow::Result<()>;

    /// The leader's term, which every election raises; `None` without Raft.
    fn term(&self) -> impl Future<Output = anyhow::Result<Option<u64>>> + Send;
}

/// An open window.
#[derive(Debug)]
pub(crate) struct Window<'a, S> {
    cluster: &'a S,
    began: Instant,
    before: Counters,
    term: Option<u64>,
    settle: Duration,
}

/// A reading of all resource counters.
#[derive(Debug)]
struct Counters {
    servers: Usage,
    own: Usage,
    machine: Duration,
}

impl Counters {
    fn read(cluster: &impl Servers) -> anyhow::Result<Self> {
        Ok(Self {
            servers: cluster.usage()?,
            own: Usage::of("self")?,
            machine: machine_busy()?,
        })
    }
}

impl<'a, S: Servers> Window<'a, S> {
    /// Opens the window on `cluster` after a delay of `settle`, so that work left over from the preparation is not
    /// charged to the load. The same delay follows the window, before memory and written bytes are read.
    pub(crate) async fn open(cluster: &'a S, settle: Duration) -> anyhow::Result<Self> {
        tokio::time::sleep(settle).await;
        let term = cluster.term().await?;
        cluster.reset_peak()?;
        Ok(Self {
            cluster,
            term,
            before: Counters::read(cluster)?,
            began: Instant::now(),
            settle,
        })
    }

    /// Excludes `meanwhile` from the window's duration, and from the generator's and the machine's CPU time. The
    /// servers' usage still counts, since it may be deferred work of this load.
    pub(crate) async fn leave_out(
        &mut self,
        meanwhile: impl Future<Output = ()>,
    ) -> anyhow::Result<()> {
        let (began, before) = (Instant::now(), Counters::read(self.cluster)?);
        meanwhile.await;
        let after = Counters::read(self.cluster)?;
        let servers = after.servers.cpu.saturating_sub(before.servers.cpu);
        self.before.machine += after.machine.saturating_sub(before.machine + servers);
        self.before.own.cpu += after.own.cpu.saturating_sub(before.own.cpu);
        self.began += began.elapsed();
        Ok(())
    }

    /// Closes the window now and makes its row.
    pub(crate) async fn close(self, name: &str, outcome: Outcome) -> anyhow::Result<Row> {
        let seconds = self.began.elapsed().as_secs_f64();
        let after = Counters::read(self.cluster)?;
        tokio::time::sleep(self.settle).await;
        let settled = self.cluster.usage()?;

        let operations = outcome.done.max(1) as f64;
        let servers = after.servers.cpu.saturating_sub(self.before.servers.cpu);
        let own = after.own.cpu.saturating_sub(self.before.own.cpu);
        let machine = after.machine.saturating_sub(self.before.machine);
        let others = machine.saturating_sub(servers + own).as_secs_f64();
        let cores = std::thread::available_parallelism()?.get() as f64;
        let written = settled.written_bytes - self.before.servers.written_bytes;
        let microseconds_each = |time: Duration| time.as_secs_f64() * 1e6 / operations;
        let mut measurements = Measurements::from([
            (Metric::CpuUsPerOp, microseconds_each(servers)),
            (Metric::GeneratorCpuUsPerOp, microseconds_each(own)),
            (
                Metric::OthersCpuPercent,
                others * 100.0 / (seconds * cores).max(1e-3),
            ),
            (Metric::WrittenBytesPerOp, written as f64 / operations),
            (Metric::RssMib, settled.rss_kib as f64 / 1024.0),
            (Metric::PeakRssMib, settled.peak_kib as f64 / 1024.0),
        ]);
        let threads = after
            .servers
            .single_threads
            .iter()
            .zip(self.before.servers.single_threads);
        let busiest = threads
            .map(|(after, before)| after.saturating_sub(before))
            .max();
        // Less would be a few ticks of the clock.
        if let Some(busiest) = busiest.filter(|time| time.as_millis() >= 100) {
            measurements.insert(
                Metric::BoundOpsPerSecond,
                operations / busiest.as_secs_f64(),
            );
        }
        if let (Some(before), Some(now)) = (self.term, self.cluster.term().await?) {
            let elections = now.saturating_sub(before);
            measurements.insert(Metric::Elections, elections as f64);
        }
        let mut row = seen(name, outcome, seconds);
        row.figures.append(&mut measurements);
        Ok(row)
    }
}

/// The row with the client-side results of one loop that took `seconds`.
pub(crate) fn seen(name: &str, outcome: Outcome, seconds: f64) -> Row {
    let tried = outcome.tried().max(1) as f64;
    let mut measurements = Measurements::from([
        (Metric::OpsPerSecond, outcome.done as f64 / seconds),
        (Metric::ErrorPercent, outcome.failed as f64 * 100.0 / tried),
    ]);
    if outcome.refused > 0 {
        measurements.insert(
            Metric::RefusedPercent,
            outcome.refused as f64 * 100.0 / tried,
        );
    }
    if !outcome.latencies.is_empty() {
        let quantile = |quantile| outcome.latencies.value_at_quantile(quantile) as f64 / 1e3;
        measurements.insert(Metric::P50Us, quantile(0.50));
        measurements.insert(Metric::P99Us, quantile(0.99));
    }
    let error = outcome
        .error
        .or_else(|| (outcome.done == 0).then(|| "no operation completed".to_owned()));
    Row {
        name: name.to_owned(),
        figures: measurements,
        error,
    }
}

#[cfg(test)]
mod tests;
