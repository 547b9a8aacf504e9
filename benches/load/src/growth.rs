//! Scalability sweeps: one workload with a growing number of keys, clients or watchers, as tables and charts.

mod chart;

use std::path::Path;

use anyhow::Context as _;

use crate::compare::{Case, Compared, Measured};
use crate::metric::Metric;
use crate::plan::{self, Goal, goal};
use crate::workload::lease_keepalive::LeaseKeepalive;
use crate::workload::put::Put;
use crate::workload::range::Range;
use crate::workload::watch::Watch;
use crate::workload::{Traffic, Workload};
use chart::{Chart, Line};

/// The maximum duration of each load, in seconds.
const SECONDS: f64 = 3.0;

/// With up to a million keys, an operation costs at most 1.5 times as much as with ten thousand.
pub(crate) const GOALS: &[Goal] = &[
    flat("put: 100000 keys"),
    flat("put: 1000000 keys"),
    flat("get: 100000 keys"),
    flat("get: 1000000 keys"),
    flat("get of distinct values: 100000 keys"),
    flat("get of distinct values: 1000000 keys"),
    flat("range limit 10: 100000 keys"),
    flat("range limit 10: 1000000 keys"),
    flat("count: 100000 keys"),
    flat("count: 1000000 keys"),
    flat("an event told: 100000 keys"),
    flat("an event told: 1000000 keys"),
    goal("get: 1000000 keys", Metric::RssMib, None, 0.5),
];

const fn flat(row: &'static str) -> Goal {
    goal(row, Metric::TimesFirstCpu, None, 1.5)
}

/// One workload at increasing values of one parameter.
#[derive(Debug, Clone)]
pub(crate) struct Sweep {
    /// The workload's name.
    pub(crate) work: &'static str,
    /// The parameter's name.
    pub(crate) thing: &'static str,
    /// The metrics to plot, one chart each.
    pub(crate) metrics: &'static [Metric],
    /// Each value of the parameter, with its workload.
    pub(crate) points: Vec<(u32, Workload)>,
}

impl Sweep {
    fn new(
        work: &'static str,
        parameter: &'static str,
        counts: &[u32],
        make: impl Fn(u32) -> Workload,
    ) -> Self {
        Self {
            work,
            thing: parameter,
            metrics: &[Metric::CpuUsPerOp],
            points: counts.iter().map(|count| (*count, make(*count))).collect(),
        }
    }

    /// The row name of a point.
    fn row(&self, count: u32) -> String {
        format!("{}: {count} {}", self.work, self.thing)
    }

    /// The cases to run.
    pub(crate) fn cases(&self) -> impl Iterator<Item = Case> {
        self.points.iter().map(|(count, workload)| Case {
            name: self.row(*count),
            workload: workload.clone(),
            members: (self.thing == MEMBERS).then_some(*count as usize),
            group: (self.thing == KEYS).then_some(self.work),
        })
    }

    /// A chart's file name.
    fn file(&self, metric: Metric) -> String {
        let what = match metric {
            Metric::CpuUsPerOp => self.work,
            other => other.title(),
        };
        format!("{what} by {}.svg", self.thing).replace([' ', '/'], "-")
    }

    fn chart(&self, metric: Metric, rows: &[Compared]) -> Chart {
        let line = |name, measurements: fn(&Compared) -> &Measured| {
            let point = |(count, _): &(u32, Workload)| {
                let name = self.row(*count);
                let row = rows.iter().find(|row| row.name == name)?;
                let median = measurements(row).get(&metric)?.median();
                Some((f64::from(*count), median)).filter(|_| median > 0.0)
            };
            Line {
                name,
                points: self.points.iter().filter_map(point).collect(),
            }
        };
        Chart {
            title: self.work.to_owned(),
            x_axis: self.thing.to_owned(),
            y_axis: metric.title().to_owned(),
            lines: [
                line(crate::OURS, |row| &row.ours),
                line(crate::THEIRS, |row| &row.theirs),
            ],
        }
    }
}

fn traffic(clients: usize) -> Traffic {
    Traffic {
        clients,
        seconds: Some(SECONDS),
        ..Traffic::default()
    }
}

/// A watch workload on a store with `filled` keys.
fn watch(watchers: u32, filled: u32) -> Workload {
    // More watchers get fewer changes, to keep the number of events similar.
    let total = (20_000_000 / u64::from(watchers)).clamp(1_000, 20_000);
    Workload::Watch(Watch {
        watchers: watchers.into(),
        streams: watchers.min(100).into(),
        key_space_size: watchers.min(100).into(),
        filled: filled.into(),
        ..plan::watch(total)
    })
}

/// The parameter of the sweeps with goals, whose points are interleaved.
const KEYS: &str = "keys";
/// The cluster size parameter. Other sweeps take the size from `--nodes`.
const MEMBERS: &str = "members";

/// All sweeps, with at most `keys_max` keys.
pub(crate) fn sweeps(keys_max: u32) -> Vec<Sweep> {
    let mut all_keys = vec![10_000, 100_000, 1_000_000, 10_000_000];
    all_keys.retain(|keys| *keys <= keys_max);
    let all_keys = &all_keys[..];
    let among = |keys: u32| Traffic {
        key_space_size: keys.into(),
        ..traffic(100)
    };
    let range = move |keys, limit, count_only| {
        Workload::Range(Range {
            traffic: among(keys),
            limit,
            count_only,
            ..Range::default()
        })
    };
    vec![
        Sweep::new("put", KEYS, all_keys, |keys| {
            Workload::Put(Put {
                traffic: among(keys),
                is_filled: true,
            })
        }),
        Sweep {
            metrics: &[Metric::CpuUsPerOp, Metric::RssMib],
            ..Sweep::new("get", KEYS, all_keys, |keys| range(keys, 0, false))
        },
        Sweep::new("get of distinct values", KEYS, all_keys, |keys| {
            Workload::Range(Range {
                traffic: Traffic {
                    distinct_values: true,
                    ..among(keys)
                },
                ..Range::default()
            })
        }),
        Sweep::new("range limit 10", KEYS, all_keys, |keys| {
            range(keys, 10, false)
        }),
        Sweep::new("count", KEYS, all_keys, |keys| range(keys, 0, true)),
        Sweep::new("put", "clients", &[1, 10, 100, 1_000, 5_000], |clients| {
            Workload::Put(Put {
                traffic: traffic(clients as usize),
                is_filled: false,
            })
        }),
        Sweep::new(
            "put",
            "bytes in a value",
            &[16, 256, 4 << 10, 64 << 10, 1 << 20],
            |bytes| {
                Workload::Put(Put {
                    traffic: Traffic {
                        value_size: bytes as usize,
                        key_space_size: 100,
                        ..traffic(10)
                    },
                    is_filled: false,
                })
            },
        ),
        Sweep::new("an event told", KEYS, all_keys, |keys| watch(1_000, keys)),
        Sweep::new(
            "an event told",
            "watchers",
            &[1, 100, 1_000, 10_000, 100_000],
            |watchers| watch(watchers, 0),
        ),
        Sweep::new(
            "a put and its event",
            "watched prefixes",
            &[1, 100, 1_000, 10_000, 100_000],
            |prefixes| Workload::Watch(plan::prefixes(prefixes.into(), 20_000)),
        ),
        Sweep::new(
            "a lease kept alive",
            "leases",
            &[1, 100, 1_000, 10_000, 100_000],
            |leases| {
                Workload::LeaseKeepalive(LeaseKeepalive {
                    leases: leases.into(),
                    clients: 100,
                    connections: 10,
                    total: 50_000,
                })
            },
        ),
        Sweep::new("put", MEMBERS, &[1, 3, 5, 7], |_| {
            Workload::Put(Put {
                traffic: traffic(100),
                is_filled: false,
            })
        }),
    ]
}

/// Adds to each row how its cost compares with that at the first point of its sweep.
pub(crate) fn relate(sweeps: &[Sweep], rows: &mut [Compared]) {
    let relate = |measurements: &mut Measured, first: &Measured| {
        let costs = measurements
            .get(&Metric::CpuUsPerOp)
            .zip(first.get(&Metric::CpuUsPerOp));
        let times = costs.and_then(|(cost, first)| cost.by(first));
        measurements.extend(times.map(|times| (Metric::TimesFirstCpu, times)));
    };
    for sweep in sweeps {
        let names: Vec<String> = sweep.cases().map(|case| case.name).collect();
        let Some(first) = rows
            .iter()
            .find(|row| names.first() == Some(&row.name))
            .cloned()
        else {
            continue;
        };
        for row in rows.iter_mut().filter(|row| names.contains(&row.name)) {
            relate(&mut row.ours, &first.ours);
            relate(&mut row.theirs, &first.theirs);
        }
    }
}

/// Writes one chart per sweep and metric.
///
/// # Errors
/// A file cannot be written.
pub(crate) fn draw(sweeps: &[Sweep], rows: &[Compared], dir: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let all = sweeps.iter().flat_map(|sweep| {
        let metrics = sweep.metrics.iter();
        metrics.map(move |metric| (sweep, *metric))
    });
    for (sweep, metric) in all {
        let chart = sweep.chart(metric, rows);
        // An interrupted sweep may have no data.
        if chart.lines.iter().all(|line| line.points.is_empty()) {
            continue;
        }
        let text = chart.svg()?;
        crate::write_file(&dir.join(sweep.file(metric)), |file| {
            std::io::Write::write_all(file, text.as_bytes())
        })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
