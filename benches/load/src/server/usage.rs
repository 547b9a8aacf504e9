//! CPU time, RSS and bytes written of a process, read from `/proc`.

use std::iter::Sum;
use std::time::Duration;

use anyhow::Context as _;

/// The threads of Pintle's store that no number of cores multiplies.
const SINGLE_THREADS: [&str; 5] = ["raft", "wal", "apply", "control", "entries"];

/// A process's resource counters. The difference of two readings is a window's cost.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    /// User and system time of all its threads, those that ended included (`stat`; the clock
    /// ticks every 10 ms).
    pub cpu: Duration,
    /// The time of each of [`SINGLE_THREADS`].
    pub single_threads: [Duration; SINGLE_THREADS.len()],
    /// Bytes it caused to be sent to the storage layer (`io`).
    pub written_bytes: u64,
    /// Resident memory in KiB (`status`).
    pub rss_kib: u64,
    /// The most resident memory since the last reset, in KiB (`status`).
    pub peak_kib: u64,
}

impl Usage {
    /// Reads the counters of `process`, a PID or `self`.
    pub fn of(process: &str) -> anyhow::Result<Self> {
        let read = |file: &str| {
            let path = format!("/proc/{process}/{file}");
            std::fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))
        };
        let ticks = cpu_ticks(&read("stat")?).context("unexpected /proc/<pid>/stat")?;
        let status = read("status")?;
        Ok(Self {
            cpu: Duration::from_secs(ticks) / clock_ticks_per_second(),
            single_threads: single_threads(process)?,
            written_bytes: labelled(&read("io")?, "write_bytes:").context("no write_bytes")?,
            rss_kib: labelled(&status, "VmRSS:").context("no VmRSS: the process ended")?,
            peak_kib: labelled(&status, "VmHWM:").context("no VmHWM: the process ended")?,
        })
    }
}

impl Sum for Usage {
    /// All processes as one. The sum of the peaks is a bound on the peak of the sum. Of the members' single threads,
    /// the busiest counts.
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, one| Self {
            cpu: sum.cpu + one.cpu,
            single_threads: std::array::from_fn(|at| {
                sum.single_threads[at].max(one.single_threads[at])
            }),
            written_bytes: sum.written_bytes + one.written_bytes,
            rss_kib: sum.rss_kib + one.rss_kib,
            peak_kib: sum.peak_kib + one.peak_kib,
        })
    }
}

fn single_threads(process: &str) -> anyhow::Result<[Duration; SINGLE_THREADS.len()]> {
    let mut times = [Duration::ZERO; SINGLE_THREADS.len()];
    for thread in std::fs::read_dir(format!("/proc/{process}/task"))? {
        // A thread may end meanwhile.
        let stat = std::fs::read_to_string(thread?.path().join("stat")).unwrap_or_default();
        let is_named = |name: &&str| stat.contains(&format!("({name})"));
        if let Some((at, ticks)) = SINGLE_THREADS
            .iter()
            .position(is_named)
            .zip(cpu_ticks(&stat))
        {
            times[at] += Duration::from_secs(ticks) / clock_ticks_per_second();
        }
    }
    Ok(times)
}

/// The busy time of all cores since boot.
pub(crate) fn machine_busy() -> anyhow::Result<Duration> {
    let path = "/proc/stat";
    let stat = std::fs::read_to_string(path).with_context(|| format!("cannot read {path}"))?;
    let ticks = busy_ticks(&stat).with_context(|| format!("unexpected {path}"))?;
    Ok(Duration::from_secs(ticks) / clock_ticks_per_second())
}

/// Resets `VmHWM` to the current RSS.
pub(super) fn reset_peak(process: u32) -> anyhow::Result<()> {
    let path = format!("/proc/{process}/clear_refs");
    std::fs::write(&path, "5").with_context(|| format!("cannot write {path}"))
}

fn clock_ticks_per_second() -> u32 {
    u32::try_from(rustix::param::clock_ticks_per_second()).unwrap_or(100)
}

/// `utime + stime`, fields 14 and 15. The second field is a name in parentheses that may hold
/// anything, so counting starts after the last of them.
fn cpu_ticks(stat: &str) -> Option<u64> {
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_ascii_whitespace().skip(11);
    let user: u64 = fields.next()?.parse().ok()?;
    let system: u64 = fields.next()?.parse().ok()?;
    Some(user + system)
}

/// The first line: `cpu` and the ticks spent on user, nice, system, idle, iowait, irq, softirq and
/// steal; what follows is contained in them. All but idle and iowait are busy.
fn busy_ticks(stat: &str) -> Option<u64> {
    let line = stat.lines().next()?.strip_prefix("cpu ")?;
    let fields = line.split_ascii_whitespace().take(8);
    let ticks = fields.map(|field| field.parse().ok());
    let [user, nice, system, _, _, irq, softirq, steal] =
        ticks.collect::<Option<Vec<u64>>>()?.try_into().ok()?;
    Some(user + nice + system + irq + softirq + steal)
}

/// The number after `label` at the start of a line.
fn labelled(text: &str, label: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(label))?;
    line.split_ascii_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests;
