//! Parses a kubelet's `/metrics/resource` response, which is in the Prometheus text format.

use std::collections::BTreeMap;

/// One sample of a node or container.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Point {
    /// The sample's time, in Unix milliseconds.
    pub(crate) at: i64,
    /// The start time, in Unix milliseconds; 0 if unknown.
    pub(crate) since: i64,
    /// Cumulative CPU time, in nanoseconds.
    pub(crate) cpu: u64,
    /// The working set in bytes.
    pub(crate) memory: u64,
}

/// Containers by their pods (namespace and name) and their names.
pub(crate) type Pods = BTreeMap<(String, String), BTreeMap<String, Point>>;

/// The result of one scrape of a kubelet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sample {
    /// The node, if that is known.
    pub(crate) node: Option<Point>,
    /// The points of all containers, by pod.
    pub(crate) pods: Pods,
}

/// Parses a kubelet's resource metrics. Series without a timestamp get `now`; malformed and incomplete ones are
/// skipped.
pub(crate) fn read(text: &str, now: i64) -> Sample {
    let (mut node, mut pods) = (Point::default(), Pods::new());
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let Some((name, labels, value, at)) = series(line) else {
            continue;
        };
        let Some((what, field)) = name.split_once('_') else {
            continue;
        };
        let point = match what {
            "node" => &mut node,
            "container" => {
                let label = |name: &str| label(labels, name).unwrap_or_default().to_owned();
                let pod = pods.entry((label("namespace"), label("pod"))).or_default();
                pod.entry(label("container")).or_default()
            }
            _ => continue,
        };
        #[allow(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "casts of floats stop at the ends"
        )]
        match field {
            "cpu_usage_seconds_total" => {
                point.cpu = (value * 1e9) as u64;
                point.at = at.unwrap_or(now);
            }
            "memory_working_set_bytes" => point.memory = value as u64,
            "start_time_seconds" => point.since = (value * 1e3) as i64,
            _ => {}
        }
    }
    let is_whole = |point: &Point| point.cpu > 0 && point.memory > 0;
    pods.retain(|_, containers| {
        containers.retain(|_, point| *point != Point::default());
        // The pod's sum would otherwise miss containers.
        !containers.is_empty() && containers.values().all(is_whole)
    });
    Sample {
        node: Some(node).filter(is_whole),
        pods,
    }
}

/// Name, labels, value and time of a line: `name{label="value"} 1.5 1700000000000`.
fn series(line: &str) -> Option<(&str, &str, f64, Option<i64>)> {
    let (name, labels, rest) = match line.split_once('{') {
        Some((name, rest)) => {
            let (labels, rest) = rest.rsplit_once('}')?;
            (name, labels, rest)
        }
        None => {
            let (name, rest) = line.split_once(' ')?;
            (name, "", rest)
        }
    };
    let mut words = rest.split_whitespace();
    let value = words.next()?.parse().ok()?;
    Some((
        name,
        labels,
        value,
        words.next().and_then(|at| at.parse().ok()),
    ))
}

/// The value of a label. Names in a cluster hold neither commas nor quotes.
fn label<'a>(labels: &'a str, name: &str) -> Option<&'a str> {
    let mut pairs = labels.split(',').filter_map(|pair| pair.split_once('='));
    let (_, value) = pairs.find(|(key, _)| key.trim() == name)?;
    Some(value.trim().trim_matches('"'))
}
