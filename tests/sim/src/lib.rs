//! Deterministic simulation: clusters of the store's real core on a seeded clock, network and disk.
//!
//! ```text
//! seed ─▶ plan ─▶ world: members (driver, log, state machine, hub, deadlines), clients, faults
//!                   │
//!                   ├─▶ history   the clients' requests and responses
//!                   ├─▶ log       the entries that members applied, which must agree
//!                   └─▶ watching  the updates that watchers received
//!                          └─▶ check: model, order, watches, leases
//! ```
//! Everything that happens is decided by the seed: the run of a seed is the same on each machine,
//! so a failing one is replayed exactly. `tests/README.md` explains how to run it, and which planted
//! bugs it finds.

mod check;
mod client;
mod environment;
mod fault;
mod history;
mod input;
mod log;
mod member;
mod model;
mod network;
mod plan;
mod plant;
mod random;
mod timeline;
mod wire;
mod world;

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use store::metrics::Metrics;

pub(crate) use environment::Trace;
pub use plant::Plant;
pub use world::Report;

/// A broken guarantee.
#[derive(Clone, Debug)]
pub struct Violation {
    /// A description of the violation.
    pub text: String,
    /// The trace, if enabled.
    pub notes: Vec<String>,
}

/// Runs a seed and checks the result. A panic of the core is a violation too.
///
/// # Errors
/// The first violation.
pub fn run(
    seed: u64,
    plant: Option<Plant>,
    with_trace: bool,
    metrics: &Arc<Metrics>,
) -> Result<Report, Violation> {
    let trace: Option<Trace> = with_trace.then(Trace::default);
    IS_QUIET.set(true);
    let result = catch_unwind(AssertUnwindSafe(|| {
        world::World::new(seed, plant, trace.clone(), metrics.clone()).run()
    }));
    IS_QUIET.set(false);
    let text = match result {
        Ok(Ok(report)) => return Ok(report),
        Ok(Err(violation)) => violation.to_string(),
        Err(panic) => {
            let text = panic
                .downcast_ref::<String>()
                .cloned()
                .or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string));
            format!(
                "panic: {} ({})",
                text.unwrap_or_default(),
                PANIC_LOCATION.take()
            )
        }
    };
    let trace = trace.map(|trace| trace.take()).unwrap_or_default();
    Err(Violation { text, notes: trace })
}

thread_local! {
    static IS_QUIET: Cell<bool> = const { Cell::new(false) };
    /// The location of the last panic.
    static PANIC_LOCATION: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Silences the panics that [`run`] catches, since they are reported as violations.
pub fn quiet() {
    let before = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        if !IS_QUIET.get() {
            return before(info);
        }
        let location = info.location().map(ToString::to_string).unwrap_or_default();
        let frames = std::backtrace::Backtrace::force_capture().to_string();
        let own = frames
            .lines()
            .filter(|line| line.contains("store/src") || line.contains("raft-"))
            .take(6)
            .collect::<Vec<_>>();
        PANIC_LOCATION.set(format!("{location}, {}", own.join(", ")));
    }));
}
