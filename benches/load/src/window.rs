//! Measurement window: resource counters of the cluster and the generator, sampled at its start and end.

use std::time::Duration;

use tokio::time::Instant;

use crate::drive::Outcome;
use crate::metric::{Figures, Metric, Row};
use crate::server::usage::{Usage, machine_busy};

/// The servers whose accounts are kept: one process or several, taken as one.
pub trait Servers: Sync {
    /// What they have used together up to now.
    fn usage(&self) -> anyhow::Result<Usage>;

    /// Makes the peaks of resident memory start anew.
    fn reset_peak(&self) -> anyhow::Result<()>;

    /// The term of their leader, which every election raises; `None` where nobody is elected.
    fn term(&self) -> impl Future<Output = anyhow::Result<Option<u64>>> + Send;
}

/// An open window.
#[derive(Debug)]
pub struct Window<'a, S> {
    cluster: &'a S,
    began: Instant,
    before: Accounts,
    term: Option<u64>,
    settle: Duration,
}

/// Who has used how much up to one moment.
#[derive(Debug)]
struct Accounts {
    servers: Usage,
    own: Usage,
    machine: Duration,
}

impl Accounts {
    fn read(cluster: &impl Servers) -> anyhow::Result<Self> {
        Ok(Self {
            servers: cluster.usage()?,
            own: Usage::of("self")?,
            machine: machine_busy()?,
        })
    }
}

impl<'a, S: Servers> Window<'a, S> {
    /// Opens the window on `cluster` after a rest, so that what its preparation left to do is not
    /// charged to the load. The same rest, `settle`, is taken after the window, before memory and
    /// written bytes are read.
    pub async fn open(cluster: &'a S, settle: Duration) -> anyhow::Result<Self> {
        tokio::time::sleep(settle).await;
        let term = cluster.term().await?;
        cluster.reset_peak()?;
        Ok(Self {
            cluster,
            term,
            before: Accounts::read(cluster)?,
            began: Instant::now(),
            settle,
        })
    }

    /// Leaves the time that others take `meanwhile` out of the window, and what the generator and the machine do for them.
    /// What the servers do meanwhile counts: it may be work that the load has left them.
    pub async fn leave_out(&mut self, meanwhile: impl Future<Output = ()>) -> anyhow::Result<()> {
        let (began, before) = (Instant::now(), Accounts::read(self.cluster)?);
        meanwhile.await;
        let after = Accounts::read(self.cluster)?;
        let servers = after.servers.cpu.saturating_sub(before.servers.cpu);
        self.before.machine += after.machine.saturating_sub(before.machine + servers);
        self.before.own.cpu += after.own.cpu.saturating_sub(before.own.cpu);
        self.began += began.elapsed();
        Ok(())
    }

    /// Closes the window now and makes its row.
    pub async fn close(self, name: &str, outcome: Outcome) -> anyhow::Result<Row> {
        let seconds = self.began.elapsed().as_secs_f64();
        let after = Accounts::read(self.cluster)?;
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
        let mut figures = Figures::from([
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
        if let (Some(before), Some(now)) = (self.term, self.cluster.term().await?) {
            let elections = now.saturating_sub(before);
            figures.insert(Metric::Elections, elections as f64);
        }
        let mut row = seen(name, outcome, seconds);
        row.figures.append(&mut figures);
        Ok(row)
    }
}

/// The row of what the clients of one loop saw in so many seconds.
pub fn seen(name: &str, outcome: Outcome, seconds: f64) -> Row {
    let tried = outcome.tried().max(1) as f64;
    let mut figures = Figures::from([
        (Metric::OpsPerSecond, outcome.done as f64 / seconds),
        (Metric::ErrorPercent, outcome.failed as f64 * 100.0 / tried),
    ]);
    if outcome.refused > 0 {
        figures.insert(
            Metric::RefusedPercent,
            outcome.refused as f64 * 100.0 / tried,
        );
    }
    if !outcome.latencies.is_empty() {
        let quantile = |quantile| outcome.latencies.value_at_quantile(quantile) as f64 / 1e3;
        figures.insert(Metric::P50Us, quantile(0.50));
        figures.insert(Metric::P99Us, quantile(0.99));
    }
    let error = outcome
        .error
        .or_else(|| (outcome.done == 0).then(|| "no operation completed".to_owned()));
    Row {
        name: name.to_owned(),
        figures,
        error,
    }
}

#[cfg(test)]
mod tests;
