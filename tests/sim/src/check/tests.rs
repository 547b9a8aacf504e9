//! Tests of the checkers, with valid and invalid histories.

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::mvccpb::Event;
use store::apply::Reply;
use store::command::{Command, LeaseExpire};

use super::{Seen, WatchHistory, all, order, replay, watches};
use crate::history::{History, Request, Response};
use crate::log::{Applied, Log};
use crate::model::Model;
use crate::timeline::SECOND;

/// Builds the history of a correct cluster, step by step.
#[derive(Default)]
struct Scenario {
    history: History,
    log: Log,
    model: Model,
    now: u64,
}

fn put(key: &'static str, value: &str) -> Request {
    Request::Put(pb::PutRequest {
        key: Bytes::from_static(key.as_bytes()),
        value: Bytes::copy_from_slice(value.as_bytes()),
        ..Default::default()
    })
}

fn get(key: &'static str) -> pb::RangeRequest {
    pb::RangeRequest {
        key: Bytes::from_static(key.as_bytes()),
        ..Default::default()
    }
}

impl Scenario {
    fn call(&mut self, request: Request) -> u64 {
        self.now += 10;
        self.history.call(0, request, self.now)
    }

    /// Appends a command to the log and returns its response.
    fn order(&mut self, id: u64, command: &Command, term: u64) -> Response {
        self.now += 10;
        let expected = self.model.apply(command, term);
        let applied = Applied {
            index: self.log.last() + 1,
            term,
            data: command.encode(id),
            outcome: Some(expected.outcome.clone()),
            events: expected.events,
            revision: self.model.revision,
        };
        self.log.record(1, applied, self.now).unwrap();
        Response::Ordered(expected.outcome)
    }

    fn order_op(&mut self, id: u64) -> Response {
        let request = self.history.get(id).unwrap().request.clone();
        let command = super::command_of(&request).unwrap();
        self.order(id, &command, 1)
    }

    fn respond(&mut self, id: u64, response: Response) {
        self.now += 10;
        self.history.respond(id, response, self.now);
    }

    fn does(&mut self, request: Request) -> u64 {
        let id = self.call(request);
        let response = self.order_op(id);
        self.respond(id, response);
        id
    }

    fn reads_at(&mut self, request: pb::RangeRequest, revision: i64) {
        let id = self.call(Request::Range(request.clone()));
        let response = self.model.range(&request, revision, -1);
        self.respond(id, Response::Range(response));
    }

    fn verify(&self) -> anyhow::Result<()> {
        all(&self.history, &self.log, &[], None).map(drop)
    }

    fn must_fail(&self, reason: &str) {
        let error = self.verify().unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn a_valid_history_passes() {
    let mut scenario = Scenario::default();
    scenario.does(put("a", "1"));
    scenario.does(put("b", "1"));
    scenario.reads_at(get("a"), 3);
    scenario.does(Request::Delete(pb::DeleteRangeRequest {
        key: "a".into(),
        ..Default::default()
    }));
    scenario.reads_at(get("a"), 4);
    scenario.verify().unwrap();
}

#[test]
fn a_stale_read_is_detected() {
    let mut scenario = Scenario::default();
    scenario.does(put("a", "1"));
    scenario.does(put("a", "2"));
    scenario.reads_at(get("a"), 2);
    scenario.must_fail("stale read");
}

#[test]
fn reads_must_not_go_back() {
    let mut scenario = Scenario::default();
    scenario.does(put("a", "1"));
    let write = scenario.call(put("a", "2"));
    let response = scenario.order_op(write);
    // While the write is in flight a read may see it or not, but no later read may see less.
    scenario.reads_at(get("a"), 3);
    scenario.reads_at(get("a"), 2);
    scenario.respond(write, response);
    scenario.must_fail("stale read");
}

#[test]
fn a_read_that_overlaps_a_write_may_see_either() {
    for revision in [2, 3] {
        let mut scenario = Scenario::default();
        scenario.does(put("a", "1"));
        let write = scenario.call(put("a", "2"));
        let response = scenario.order_op(write);
        scenario.reads_at(get("a"), revision);
        scenario.respond(write, response);
        scenario.verify().unwrap();
    }
}

#[test]
fn a_read_of_an_unwritten_value_is_detected() {
    let mut scenario = Scenario::default();
    scenario.does(put("a", "1"));
    let request = get("a");
    let id = scenario.call(Request::Range(request.clone()));
    let mut response = scenario.model.range(&request, 2, -1).unwrap();
    response.kvs[0].value = "2".into();
    scenario.respond(id, Response::Range(Ok(response)));
    scenario.must_fail("should have read");
}

#[test]
fn a_lost_write_is_detected() {
    let mut scenario = Scenario::default();
    scenario.does(put("a", "1"));
    let id = scenario.call(put("a", "2"));
    let reply = pb::PutResponse {
        header: Some(pb::ResponseHeader {
            revision: 3,
            ..Default::default()
        }),
        prev_kv: None,
    };
    scenario.respond(id, Response::Ordered(Ok(Reply::Put(reply))));
    scenario.must_fail("lost");
}

#[test]
fn a_write_applied_twice_is_detected() {
    let mut scenario = Scenario::default();
    let id = scenario.does(put("a", "1"));
    scenario.order_op(id);
    scenario.must_fail("twice");
}

#[test]
fn a_rejected_write_that_was_applied_is_detected() {
    let mut scenario = Scenario::default();
    let id = scenario.call(put("a", "1"));
    scenario.order_op(id);
    scenario.respond(id, Response::Refused);
    scenario.must_fail("rejected");
}

#[test]
fn an_unknown_write_may_take_effect_later_but_not_before_it_was_called() {
    let mut scenario = Scenario::default();
    let id = scenario.call(put("a", "1"));
    scenario.respond(id, Response::Unknown);
    scenario.reads_at(get("a"), 1);
    scenario.order_op(id);
    scenario.reads_at(get("a"), 2);
    scenario.verify().unwrap();

    let mut invalid = Scenario::default();
    // Its entry was visible before the request was sent.
    invalid.now += 10;
    let command = super::command_of(&put("a", "1")).unwrap();
    invalid.order(2, &command, 1);
    invalid.reads_at(get("a"), 2);
    invalid.call(put("a", "1"));
    invalid.must_fail("before it was requested");
}

#[test]
fn writes_must_respect_real_time_order() {
    let mut scenario = Scenario::default();
    let first = scenario.call(put("a", "1"));
    let second = scenario.call(put("a", "2"));
    // The second is ordered first, which is valid while both are in flight ...
    let response = scenario.order_op(second);
    scenario.respond(second, response);
    let response = scenario.order_op(first);
    scenario.respond(first, response);
    scenario.verify().unwrap();
    // ... and wrong if the first ended before the second began.
    let mut invalid = Scenario::default();
    let first = invalid.call(put("a", "1"));
    let command = super::command_of(&put("a", "2")).unwrap();
    invalid.order(2, &command, 1);
    let response = invalid.order_op(first);
    invalid.respond(first, response);
    invalid.call(put("a", "2"));
    invalid.must_fail("before it was requested");
}

#[test]
fn a_wrong_response_is_detected() {
    let mut scenario = Scenario::default();
    let id = scenario.call(put("a", "1"));
    scenario.order_op(id);
    let reply = pb::PutResponse {
        header: Some(pb::ResponseHeader {
            revision: 7,
            ..Default::default()
        }),
        prev_kv: None,
    };
    scenario.respond(id, Response::Ordered(Ok(Reply::Put(reply))));
    scenario.must_fail("its client received");
}

#[test]
fn a_reused_revision_is_detected() {
    let mut scenario = Scenario::default();
    scenario.does(put("a", "1"));
    let id = scenario.call(put("b", "1"));
    scenario.order_op(id);
    let mut invalid = scenario.log.entries().next_back().unwrap().applied.clone();
    invalid.index += 1;
    invalid.data = Command::Publish(pb::Member::default()).encode(0);
    invalid.outcome = Some(Ok(Reply::Done));
    scenario.log.record(1, invalid, 1).unwrap();
    scenario.must_fail("made revision");
}

#[test]
fn members_must_apply_the_same_entries() {
    let mut scenario = Scenario::default();
    scenario.does(put("a", "1"));
    let mut other = scenario.log.entries().next().unwrap().applied.clone();
    scenario.log.record(2, other.clone(), 5).unwrap();
    other.revision += 1;
    assert!(scenario.log.record(3, other, 5).is_err());
    scenario.log.state(1, 1, "a".into()).unwrap();
    scenario.log.state(2, 1, "a".into()).unwrap();
    assert!(scenario.log.state(3, 1, "b".into()).is_err());
    scenario.log.leads(1, 4).unwrap();
    assert!(scenario.log.leads(2, 4).is_err());
}

fn watching(seen: Vec<Seen>) -> Vec<WatchHistory> {
    vec![WatchHistory {
        key: "a".into(),
        range_end: "\0".into(),
        prev_kv: true,
        no_put: false,
        no_delete: false,
        seen: seen.into_iter().map(|seen| (u64::MAX, seen)).collect(),
    }]
}

/// Three revisions, of which the second has two events.
fn watched() -> (Scenario, Vec<Vec<Event>>) {
    let mut scenario = Scenario::default();
    scenario.does(put("a", "1"));
    let both = ["b", "c"].map(|key| pb::RequestOp {
        request: Some(pb::request_op::Request::RequestPut(pb::PutRequest {
            key: Bytes::from_static(key.as_bytes()),
            ..Default::default()
        })),
    });
    scenario.does(Request::Txn(pb::TxnRequest {
        success: both.to_vec(),
        ..Default::default()
    }));
    scenario.does(put("a", "2"));
    let mut events: Vec<Vec<Event>> = scenario
        .log
        .entries()
        .map(|e| e.applied.events.clone())
        .collect();
    events[2][0].prev_kv = events[0][0].kv.clone();
    (scenario, events)
}

fn verify_watch(scenario: &Scenario, seen: Vec<Seen>, is_settled: bool) -> anyhow::Result<()> {
    let replayed = replay(&scenario.history, &scenario.log).unwrap();
    order(&scenario.history, &replayed).unwrap();
    watches(&watching(seen), &replayed, is_settled)
}

fn events_at(revision: i64, events: &[&Vec<Event>]) -> Seen {
    Seen::Events {
        revision,
        events: events.iter().flat_map(|events| (*events).clone()).collect(),
    }
}

#[test]
fn a_watch_must_get_every_event_in_order() {
    let (scenario, events) = watched();
    let [one, two, three] = [&events[0], &events[1], &events[2]];
    let begun = Seen::Begun(1);
    let whole = vec![
        begun.clone(),
        events_at(2, &[one]),
        events_at(4, &[two, three]),
    ];
    verify_watch(&scenario, whole, true).unwrap();
    let begins_later = vec![Seen::Begun(2), events_at(4, &[two, three])];
    verify_watch(&scenario, begins_later, true).unwrap();

    let half = vec![two[0].clone()];
    let invalid = [
        (
            "a gap",
            vec![begun.clone(), events_at(2, &[one]), events_at(4, &[three])],
        ),
        (
            "an end missing",
            vec![begun.clone(), events_at(2, &[one]), events_at(3, &[two])],
        ),
        (
            "disorder",
            vec![begun.clone(), events_at(4, &[two, one, three])],
        ),
        (
            "twice",
            vec![
                begun.clone(),
                events_at(2, &[one]),
                events_at(2, &[one]),
                events_at(4, &[two, three]),
            ],
        ),
        (
            "half a revision",
            vec![begun.clone(), events_at(2, &[one]), events_at(3, &[&half])],
        ),
        ("from the future", vec![begun.clone(), events_at(1, &[one])]),
        (
            "progress too far",
            vec![begun.clone(), events_at(2, &[one]), Seen::Progress(3)],
        ),
        ("no compaction", vec![begun.clone(), Seen::Compacted(3)]),
        (
            "before it began",
            vec![Seen::Begun(2), events_at(4, &[one, two, three])],
        ),
    ];
    for (name, seen) in invalid {
        assert!(verify_watch(&scenario, seen, true).is_err(), "{name}");
    }
}

#[test]
fn prev_kv_must_be_correct() {
    let (scenario, mut events) = watched();
    events[2][0].prev_kv.as_mut().unwrap().version += 1;
    let seen = vec![Seen::Begun(3), events_at(4, &[&events[2]])];
    assert!(verify_watch(&scenario, seen, true).is_err());
    events[2][0].prev_kv = None;
    let seen = vec![Seen::Begun(3), events_at(4, &[&events[2]])];
    assert!(verify_watch(&scenario, seen, true).is_err());
}

fn leased() -> (Scenario, u64) {
    let mut scenario = Scenario::default();
    scenario.does(Request::Grant(pb::LeaseGrantRequest { id: 7, ttl: 5 }));
    let granted = scenario.history.get(1).unwrap().called;
    (scenario, granted)
}

fn expire(scenario: &mut Scenario, at: u64, of: u64, term: u64) {
    scenario.now = at;
    let command = Command::LeaseExpire(LeaseExpire {
        term: of,
        id: 7,
        granted: 1,
    });
    scenario.order(0, &command, term);
}

#[test]
fn a_lease_must_not_end_early() {
    let (mut scenario, granted) = leased();
    expire(&mut scenario, granted + 5 * SECOND, 1, 1);
    scenario.verify().unwrap();
    let (mut invalid, granted) = leased();
    expire(&mut invalid, granted + 4 * SECOND, 1, 1);
    invalid.must_fail("promised until");
}

#[test]
fn a_renewal_extends_the_guarantee() {
    let (mut scenario, granted) = leased();
    scenario.now = granted + 3 * SECOND;
    let id = scenario.call(Request::KeepAlive(7));
    scenario.respond(id, Response::Renewed(5));
    expire(&mut scenario, granted + 6 * SECOND, 1, 1);
    scenario.must_fail("promised until");
}

#[test]
fn an_ended_lease_is_gone_for_good() {
    let (mut scenario, granted) = leased();
    expire(&mut scenario, granted + 5 * SECOND, 1, 1);
    let id = scenario.call(Request::KeepAlive(7));
    scenario.respond(id, Response::Renewed(5));
    scenario.must_fail("had ended");

    let (mut invalid, _) = leased();
    let id = invalid.call(Request::KeepAlive(7));
    invalid.respond(id, Response::Renewed(0));
    invalid.must_fail("reported as not found");
}

#[test]
fn a_lease_must_eventually_expire() {
    let (scenario, granted) = leased();
    let end = |seconds| {
        all(
            &scenario.history,
            &scenario.log,
            &[],
            Some(granted + seconds * SECOND),
        )
    };
    end(6).unwrap();
    assert!(end(60).is_err());
}

#[test]
fn an_expiry_from_an_old_term_is_ignored() {
    let (mut scenario, granted) = leased();
    expire(&mut scenario, granted + 5 * SECOND, 1, 2);
    scenario.verify().unwrap();
    assert!(scenario.model.has_lease(7));
}
