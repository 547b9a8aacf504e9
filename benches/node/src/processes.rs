//! The CPU time and memory of a node: all processes of the benchmark's PID namespace, except the benchmark and the server.

use std::fs;
use std::path::Path;

use crate::image::WEB_SERVER;

/// A sum over processes. CPU times include children that have exited, such as runc and the CNI plugins.
#[derive(Default)]
pub(crate) struct NodeUsage {
    /// With the containers' processes, which do their own setup before they execute their program.
    pub(crate) total_cpu_ms: f64,
    /// Without them.
    pub(crate) cpu_ms: f64,
    /// Without them.
    pub(crate) pss_mib: f64,
}

impl NodeUsage {
    pub(crate) fn read(server: u32) -> anyhow::Result<Self> {
        let mut usage = Self::default();
        for entry in fs::read_dir("/proc")? {
            let entry = entry?;
            let Ok(pid) = entry.file_name().to_string_lossy().parse::<u32>() else {
                continue;
            };
            if pid == server || pid == std::process::id() {
                continue;
            }
            // The process may have exited.
            let Some((name, cpu_ms)) = name_and_cpu(&entry.path()) else {
                continue;
            };
            usage.total_cpu_ms += cpu_ms;
            if name != WEB_SERVER {
                usage.cpu_ms += cpu_ms;
                // Process 1 is a shell, which counts only for the orphans that it has reaped.
                usage.pss_mib += pss_mib(&entry.path())
                    .filter(|_| pid != 1)
                    .unwrap_or_default();
            }
        }
        Ok(usage)
    }
}

/// The PSS of the process with this directory in `/proc`; `None` if it has exited.
pub(crate) fn pss_mib(process: &Path) -> Option<f64> {
    let rollup = fs::read_to_string(process.join("smaps_rollup")).ok()?;
    let pss = rollup.lines().find_map(|line| line.strip_prefix("Pss:"))?;
    Some(pss.trim().strip_suffix(" kB")?.parse::<f64>().ok()? / 1024.0)
}

/// Fields 14 to 17 of `stat` are `utime`, `stime`, `cutime` and `cstime`.
fn name_and_cpu(process: &Path) -> Option<(String, f64)> {
    let stat = fs::read_to_string(process.join("stat")).ok()?;
    let (name, fields) = stat.split_once('(')?.1.rsplit_once(')')?;
    let times = fields.split_whitespace().skip(11).take(4);
    let ticks = times
        .map(|it| it.parse::<f64>().ok())
        .sum::<Option<f64>>()?;
    Some((
        name.to_owned(),
        ticks * 1e3 / rustix::param::clock_ticks_per_second() as f64,
    ))
}
