//! Results of the node benchmark: measured values, their targets, and the result table.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use load::report::grid::Grid;
use load::report::machine::About;

/// What a figure is measured in.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Unit {
    /// Of wall-clock time.
    Milliseconds,
    /// Of memory.
    Mebibytes,
    /// Processor time by wall-clock time.
    PercentOfCore,
    /// Of disk writes.
    MegabytesPerDay,
    /// Of two times.
    Ratio,
}

/// One line of the table.
#[derive(Clone, Debug)]
pub(crate) struct Figure {
    name: String,
    value: f64,
    unit: Unit,
    /// The most that it may be.
    bar: Option<f64>,
}

impl Figure {
    /// A figure in its unit.
    pub(crate) fn new(name: impl Into<String>, value: f64, unit: Unit) -> Self {
        Self {
            name: name.into(),
            value,
            unit,
            bar: None,
        }
    }

    /// The same, with the most that it may be.
    pub(crate) fn at_most(mut self, bar: f64) -> Self {
        self.bar = Some(bar);
        self
    }

    fn cells(&self) -> Vec<String> {
        let unit = match self.unit {
            Unit::Milliseconds => "ms",
            Unit::Mebibytes => "MiB",
            Unit::PercentOfCore => "% of a core",
            Unit::MegabytesPerDay => "MB a day",
            Unit::Ratio => "times",
        };
        let verdict = match self.bar {
            None => "",
            Some(bar) if self.value <= bar => "reached",
            Some(_) => "missed",
        };
        let digits = if self.value < 10.0 { 2 } else { 0 };
        vec![
            self.name.clone(),
            format!("{:.digits$} {unit}", self.value),
            self.bar.map(|bar| format!("<= {bar}")).unwrap_or_default(),
            verdict.to_owned(),
        ]
    }
}

/// Milliseconds.
pub(crate) fn millis(took: Duration) -> f64 {
    took.as_secs_f64() * 1_000.0
}

/// The middle one in milliseconds; 0 of none.
pub(crate) fn median(times: &mut [Duration]) -> f64 {
    quantile(times, 0.5)
}

/// The least that so large a part stays within, in milliseconds; 0 of none.
pub(crate) fn quantile(times: &mut [Duration], part: f64) -> f64 {
    times.sort_unstable();
    let within = times
        .iter()
        .enumerate()
        .find(|(at, _)| (*at as f64 + 1.0) >= part * times.len() as f64);
    within.map_or(0.0, |(_, time)| millis(*time))
}

/// Writes the table for a terminal, and as Markdown into a file.
pub(crate) fn print(
    figures: &[Figure],
    about: &About,
    markdown: Option<&Path>,
    out: &mut impl Write,
) -> anyhow::Result<()> {
    let head = ["figure", "value", "goal", "result"].map(str::to_owned);
    let mut grid = Grid::new(head.to_vec(), 1);
    for figure in figures {
        grid.push(figure.cells());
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
