//! Results of the node benchmark: measured values, their targets, and the result table.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use load::report::grid::Grid;
use load::report::machine::About;

/// The unit of a measurement.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Unit {
    /// Of wall-clock time.
    Milliseconds,
    /// Of memory.
    Mebibytes,
    /// CPU time divided by wall-clock time.
    PercentOfCore,
    /// Of disk writes.
    MegabytesPerDay,
    /// Of two measurements.
    Ratio,
    Count,
}

/// One line of the table.
#[derive(Clone, Debug)]
pub(crate) struct Measurement {
    name: String,
    value: f64,
    unit: Unit,
    /// The upper limit.
    target: Option<f64>,
}

impl Measurement {
    pub(crate) fn new(name: impl Into<String>, value: f64, unit: Unit) -> Self {
        Self {
            name: name.into(),
            value,
            unit,
            target: None,
        }
    }

    /// Sets the target.
    pub(crate) fn at_most(mut self, target: f64) -> Self {
        self.target = Some(target);
        self
    }

    fn cells(&self) -> Vec<String> {
        let unit = match self.unit {
            Unit::Milliseconds => "ms",
            Unit::Mebibytes => "MiB",
            Unit::PercentOfCore => "% of a core",
            Unit::MegabytesPerDay => "MB a day",
            Unit::Ratio => "times",
            Unit::Count => "",
        };
        let verdict = match self.target {
            None => "",
            Some(target) if self.value <= target => "reached",
            Some(_) => "missed",
        };
        let digits = if self.value < 10.0 && !unit.is_empty() {
            2
        } else {
            0
        };
        vec![
            self.name.clone(),
            format!("{:.digits$} {unit}", self.value),
            self.target
                .map(|target| format!("<= {target}"))
                .unwrap_or_default(),
            verdict.to_owned(),
        ]
    }
}

pub(crate) fn millis(took: Duration) -> f64 {
    took.as_secs_f64() * 1_000.0
}

/// The median in milliseconds; 0 without samples.
pub(crate) fn median(times: &mut [Duration]) -> f64 {
    quantile(times, 0.5)
}

/// The nearest-rank quantile in milliseconds; 0 without samples.
pub(crate) fn quantile(times: &mut [Duration], fraction: f64) -> f64 {
    times.sort_unstable();
    let within = times
        .iter()
        .enumerate()
        .find(|(at, _)| (*at as f64 + 1.0) >= fraction * times.len() as f64);
    within.map_or(0.0, |(_, time)| millis(*time))
}

/// Writes the table for a terminal, and as Markdown into a file.
pub(crate) fn print(
    results: &[Measurement],
    about: &About,
    markdown: Option<&Path>,
    out: &mut impl Write,
) -> anyhow::Result<()> {
    let head = ["figure", "value", "goal", "result"].map(str::to_owned);
    let mut grid = Grid::new(head.to_vec(), 1);
    for result in results {
        grid.push(result.cells());
    }
    grid.plain(out)?;
    if let Some(path) = markdown {
        load::write_file(path, |file| {
            writeln!(file, "# A whole cluster on one machine\n")?;
            writeln!(
                file,
                "- machine: {} cores, {} MiB, Linux {}, shared with the load generator\n",
                about.cores, about.memory_mib, about.kernel
            )?;
            grid.markdown(file)
        })?;
    }
    Ok(())
}
