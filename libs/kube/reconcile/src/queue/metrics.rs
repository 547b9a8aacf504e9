//! The `workqueue_*` metrics of a named work queue.

use std::sync::{Arc, LazyLock, Weak};

use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{Gauge, GaugeVec, Histogram, HistogramVec, IntCounter, IntCounterVec, Opts};
use tokio::time::Instant;

use crate::metrics::{counter, exponential, gauge, histogram, register};

const NAME: &[&str] = &["name"];

static FAMILIES: LazyLock<Families> = LazyLock::new(|| {
    let seconds = |name, help| histogram(name, help, NAME, &exponential(10e-9, 10.0, 10));
    Families {
        depth: gauge("workqueue_depth", "Keys that wait for a worker.", NAME),
        adds: counter("workqueue_adds_total", "Keys that were enqueued.", NAME),
        retries: counter(
            "workqueue_retries_total",
            "Keys that were scheduled to be enqueued after a delay.",
            NAME,
        ),
        waited: seconds(
            "workqueue_queue_duration_seconds",
            "Time that a key waited for a worker.",
        ),
        worked: seconds(
            "workqueue_work_duration_seconds",
            "Time that a worker spent on a key.",
        ),
        in_progress: register(InProgress::new()),
    }
});

struct Families {
    depth: GaugeVec,
    adds: IntCounterVec,
    retries: IntCounterVec,
    waited: HistogramVec,
    worked: HistogramVec,
    in_progress: InProgress,
}

/// The metrics of one queue. Queues of the same name add up.
#[derive(Debug)]
pub(super) struct Metrics {
    depth: Gauge,
    /// This queue's share of `depth`.
    own_depth: f64,
    adds: IntCounter,
    retries: IntCounter,
    waited: Histogram,
    worked: Histogram,
    workers: Arc<Workers>,
}

/// When each busy worker of a queue took its key.
#[derive(Debug)]
struct Workers {
    queue: &'static str,
    since: Mutex<Vec<Instant>>,
}

impl Metrics {
    pub(super) fn new(queue: &'static str) -> Self {
        let (all, name) = (&*FAMILIES, &[queue]);
        let since = Mutex::default();
        let workers = Arc::new(Workers { queue, since });
        let mut queues = all.in_progress.queues.lock();
        queues.retain(|other| other.strong_count() > 0);
        queues.push(Arc::downgrade(&workers));
        Self {
            depth: all.depth.with_label_values(name),
            own_depth: 0.0,
            adds: all.adds.with_label_values(name),
            retries: all.retries.with_label_values(name),
            waited: all.waited.with_label_values(name),
            worked: all.worked.with_label_values(name),
            workers,
        }
    }

    pub(super) fn added(&mut self) {
        self.adds.inc();
        self.depth.inc();
        self.own_depth += 1.0;
    }

    pub(super) fn delayed(&self) {
        self.retries.inc();
    }

    pub(super) fn taken(&mut self, added: Instant, now: Instant) {
        self.depth.dec();
        self.own_depth -= 1.0;
        self.waited.observe((now - added).as_secs_f64());
        self.workers.since.lock().push(now);
    }

    pub(super) fn done(&self, taken: Instant) {
        self.worked.observe(taken.elapsed().as_secs_f64());
        let mut since = self.workers.since.lock();
        if let Some(at) = since.iter().position(|time| *time == taken) {
            since.swap_remove(at);
        }
    }
}

impl Drop for Metrics {
    fn drop(&mut self) {
        self.depth.sub(self.own_depth);
    }
}

/// The gauges of work in progress. They are computed at each scrape, so that no timer is needed.
#[derive(Clone)]
struct InProgress {
    total: GaugeVec,
    longest: GaugeVec,
    queues: Arc<Mutex<Vec<Weak<Workers>>>>,
}

impl InProgress {
    fn new() -> prometheus::Result<Self> {
        let gauge = |name: &str, help: &str| GaugeVec::new(Opts::new(name, help), NAME);
        Ok(Self {
            total: gauge(
                "workqueue_unfinished_work_seconds",
                "Time that all busy workers have spent on their current keys.",
            )?,
            longest: gauge(
                "workqueue_longest_running_processor_seconds",
                "Longest time that a busy worker has spent on its current key.",
            )?,
            queues: Arc::default(),
        })
    }
}

impl Collector for InProgress {
    fn desc(&self) -> Vec<&Desc> {
        [self.total.desc(), self.longest.desc()].concat()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let queues = self.queues.lock();
        self.total.reset();
        self.longest.reset();
        for workers in queues.iter().filter_map(Weak::upgrade) {
            let total = self.total.with_label_values(&[workers.queue]);
            let longest = self.longest.with_label_values(&[workers.queue]);
            for since in workers.since.lock().iter() {
                let seconds = since.elapsed().as_secs_f64();
                total.add(seconds);
                longest.set(longest.get().max(seconds));
            }
        }
        [self.total.collect(), self.longest.collect()].concat()
    }
}
