//! The tables of `/debug/api_priority_and_fairness`, with Kubernetes' columns.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::level::{Level, State};
use super::queues::{ESTIMATED_SECONDS, Overflow};

const LEVELS: &str = "ActiveQueues IsIdle IsQuiescing WaitingRequests ExecutingRequests DispatchedRequests \
                      RejectedRequests TimedoutRequests CancelledRequests";
const QUEUES: &str = "Index PendingRequests ExecutingRequests SeatsInUse NextDispatchR InitialSeatsSum MaxSeatsSum \
                      TotalWorkSum";
/// The misspelling is Kubernetes' own.
const REQUESTS: &str = "FlowSchemaName QueueIndex RequestIndexInQueue FlowDistingsher ArriveTime InitialSeats \
                        FinalSeats AdditionalLatency StartTime";
const DETAILS: &str = "UserName Verb APIPath Namespace Name APIVersion Resource SubResource";
/// Idle queues are listed up to this index; a level may have millions.
const IDLE_QUEUES_MAX: usize = 1024;

type Row = Vec<String>;

macro_rules! row {
    ($($cell:expr),* $(,)?) => { vec![$($cell.to_string()),*] };
}

pub(super) fn table(
    name: &str,
    levels: &BTreeMap<String, Arc<Level>>,
    has_details: bool,
) -> Option<String> {
    type Rows = fn(&State) -> Vec<Row>;
    let (columns, rows_of): (&[&str], Rows) = match name {
        "dump_priority_levels" => (&[LEVELS], level),
        "dump_queues" => (&[QUEUES], queues),
        "dump_requests" if has_details => (&[REQUESTS, DETAILS], requests),
        "dump_requests" => (&[REQUESTS], requests),
        _ => return None,
    };
    let mut header = row!["PriorityLevelName"];
    let columns = columns.iter().flat_map(|names| names.split_whitespace());
    header.extend(columns.map(str::to_owned));
    let count = header.len();
    let mut rows = vec![header];
    for (name, level) in levels {
        for mut row in rows_of(&level.state.lock()) {
            row.insert(0, name.clone());
            row.truncate(count);
            rows.push(row);
        }
    }
    Some(align(&rows, count))
}

fn level(state: &State) -> Vec<Row> {
    let (queues, counts) = (&state.queues, &state.counts);
    let lengths = || queues.active.values().map(|queue| queue.waiting.len());
    vec![row![
        lengths().filter(|length| *length > 0).count(),
        queues.executing == 0 && queues.waiting_seats == 0,
        false,
        lengths().sum::<usize>(),
        queues.executing,
        counts.dispatched,
        counts.rejected,
        counts.timed_out,
        counts.cancelled,
    ]]
}

fn queues(state: &State) -> Vec<Row> {
    let listed = match state.queues.overflow {
        Overflow::Queue { queues, .. } => queues.min(IDLE_QUEUES_MAX),
        _ => 0,
    };
    let active = &state.queues.active;
    let indexes = (0..listed).chain(active.range(listed..).map(|(index, _)| *index));
    let work = |seat_seconds: f64| format!("{seat_seconds:.8}ss");
    let rows = indexes.map(|index| match active.get(&index) {
        None => row![index, 0, 0, 0, work(0.0), 0, 0, work(0.0)],
        Some(queue) => row![
            index,
            queue.waiting.len(),
            queue.executing,
            queue.seats_in_use,
            work(queue.start),
            queue.waiting_seats(),
            queue.waiting_seats(),
            work(queue.waiting_seats() as f64 * ESTIMATED_SECONDS),
        ],
    });
    rows.collect()
}

fn requests(state: &State) -> Vec<Row> {
    let mut rows = Vec::new();
    for (index, queue) in &state.queues.active {
        for (position, waiter) in queue.waiting.iter().enumerate() {
            let (request, info) = (&waiter.request, &waiter.request.info);
            rows.push(row![
                request.schema,
                index,
                position,
                request.flow,
                request.arrived,
                waiter.seats,
                0,
                "0s",
                "0001-01-01T00:00:00Z",
                request.user,
                info.verb,
                info.path,
                info.namespace,
                info.name,
                api::resources::api_version(&info.group, &info.version),
                info.resource,
                info.subresource,
            ]);
        }
    }
    rows
}

fn align(rows: &[Row], columns: usize) -> String {
    /// A longer cell is not aligned to, so that one long path does not widen every row.
    const WIDTH_MAX: usize = 128;
    let width = |at: usize| rows.iter().map(|row| row[at].len()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..columns)
        .map(|at| width(at).clamp(6, WIDTH_MAX))
        .collect();
    let mut text = String::new();
    for row in rows {
        for (at, cell) in row.iter().enumerate() {
            text.push_str(cell);
            if at + 1 < columns {
                text.push_str(", ");
                text.push_str(&" ".repeat(widths[at].saturating_sub(cell.len())));
            }
        }
        text.push('\n');
    }
    text
}
