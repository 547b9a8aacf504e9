//! Rows and performance targets of the API server benchmark: the bar is the minimum, the goal the aim.

use load::metric::Metric;
use load::plan::Goal;

/// Nothing asked; an operation is a second.
pub const IDLE: &str = "idle, a second";
/// Creates.
pub const CREATE: &str = "create";
/// Reads of single objects, as new as the store has them.
pub const GET: &str = "get";
/// The same, as the server has them at hand.
pub const GET_CACHED: &str = "get, resourceVersion=0";
/// Replacing of single objects.
pub const UPDATE: &str = "update";
/// Merge patches of single objects.
pub const PATCH: &str = "merge patch";
/// Lists of everything.
pub const LIST: &str = "list all";
/// Lists of one object in a hundred.
pub const LIST_LABEL: &str = "list by label, 1 %";
/// Pages of a list.
pub const LIST_PAGE: &str = "list limit=500, page by page";
/// Events of a watch.
pub const WATCH: &str = "100 watchers, an event delivered";

const fn goal(row: &'static str, metric: Metric, bar: Option<f64>, goal: f64) -> Goal {
    Goal {
        row,
        metric,
        bar,
        goal,
    }
}

/// The target of each row.
pub const GOALS: &[Goal] = &[
    goal(CREATE, Metric::CpuUsPerOp, Some(0.5), 0.25),
    goal(CREATE, Metric::RssMib, Some(0.4), 0.25),
    goal(GET, Metric::CpuUsPerOp, Some(0.5), 0.25),
    goal(GET_CACHED, Metric::CpuUsPerOp, Some(0.5), 0.4),
    goal(PATCH, Metric::CpuUsPerOp, None, 0.2),
    goal(LIST, Metric::CpuUsPerOp, Some(0.1), 0.05),
    goal(LIST_LABEL, Metric::CpuUsPerOp, None, 0.1),
    goal(LIST_PAGE, Metric::CpuUsPerOp, None, 0.1),
    goal(WATCH, Metric::CpuUsPerOp, Some(0.5), 0.25),
    // The last row stands for the whole load: what is held after all that went before.
    goal(WATCH, Metric::RssMib, Some(0.4), 0.25),
];
