//! Deprecated aliases of released names.

use crate::environment::Environment;
use crate::history::{Request, Response};
use crate::plan::Plan;
use crate::timeline::Time;

pub(crate) mod in_root {
    /// Renamed to [`crate::environment::Trace`].
    #[deprecated(note = "renamed to `Trace`")]
    pub type Notes = crate::environment::Trace;

    /// Renamed to [`crate::timeline`].
    #[deprecated(note = "renamed to `timeline`")]
    pub mod agenda {
        pub use crate::timeline::*;

        /// Renamed to [`crate::timeline::Timeline`].
        #[deprecated(note = "renamed to `Timeline`")]
        pub type Agenda<T> = crate::timeline::Timeline<T>;
    }

    /// Renamed to [`crate::environment`].
    #[deprecated(note = "renamed to `environment`")]
    pub mod around {
        pub use crate::environment::*;

        /// Renamed to [`crate::environment::Environment`].
        #[deprecated(note = "renamed to `Environment`")]
        pub type Around = crate::environment::Environment;

        /// Renamed to [`crate::environment::Trace`].
        #[deprecated(note = "renamed to `Trace`")]
        pub type Notes = crate::environment::Trace;

        /// Renamed to [`crate::environment::Scheduled`].
        #[deprecated(note = "renamed to `Scheduled`")]
        pub type What = crate::environment::Scheduled;
    }

    /// Renamed to [`crate::fault`].
    #[deprecated(note = "renamed to `fault`")]
    pub mod trouble {
        pub use crate::fault::*;

        /// Renamed to [`crate::fault::FaultEvent`].
        #[deprecated(note = "renamed to `FaultEvent`")]
        pub type Trouble = crate::fault::FaultEvent;
    }
}

pub(crate) mod in_check {
    /// Renamed to [`crate::check::WatchHistory`].
    #[deprecated(note = "renamed to `WatchHistory`")]
    pub type Watching = crate::check::WatchHistory;
}

pub(crate) mod in_history {
    /// Renamed to [`crate::history::Response`].
    #[deprecated(note = "renamed to `Response`")]
    pub type Answer = crate::history::Response;

    /// Renamed to [`crate::history::Rejection`].
    #[deprecated(note = "renamed to `Rejection`")]
    pub type Refusal = crate::history::Rejection;
}

pub(crate) mod in_member {
    /// Renamed to [`crate::member::Input`].
    #[deprecated(note = "renamed to `Input`")]
    pub type Stage = crate::member::Input;

    /// Renamed to [`crate::member::ANY_INCARNATION`].
    #[deprecated(note = "renamed to `ANY_INCARNATION`")]
    pub const ANY_LIFE: u64 = crate::member::ANY_INCARNATION;
}

pub(crate) mod in_network {
    /// Renamed to [`crate::network::Conditions`].
    #[deprecated(note = "renamed to `Conditions`")]
    pub type Weather = crate::network::Conditions;
}

impl crate::client::Client {
    /// Renamed to [`Self::think_time`].
    #[deprecated(note = "renamed to `think_time`")]
    pub fn thinks(&mut self, plan: &Plan) -> Time {
        self.think_time(plan)
    }

    /// Renamed to [`Self::timeout`].
    #[deprecated(note = "renamed to `timeout`")]
    pub fn patience(&mut self) -> Time {
        self.timeout()
    }

    /// Renamed to [`Self::latency`].
    #[deprecated(note = "renamed to `latency`")]
    pub fn way(&mut self) -> Time {
        self.latency()
    }

    /// Renamed to [`Self::switch_member`].
    #[deprecated(note = "renamed to `switch_member`")]
    pub fn turn(&mut self, members: &[u64], has_failed: bool) {
        self.switch_member(members, has_failed);
    }

    /// Renamed to [`Self::next_request`].
    #[deprecated(note = "renamed to `next_request`")]
    pub fn wants(&mut self, plan: &Plan, now: Time) -> Request {
        self.next_request(plan, now)
    }

    /// Renamed to [`Self::observe`].
    #[deprecated(note = "renamed to `observe`")]
    pub fn learns(&mut self, request: &Request, response: &Response) {
        self.observe(request, response);
    }
}

impl Environment {
    /// Renamed to [`Self::report_violation`].
    #[deprecated(note = "renamed to `report_violation`")]
    pub fn breaks(&mut self, text: String) {
        self.report_violation(text);
    }

    /// Renamed to [`Self::trace`].
    #[deprecated(note = "renamed to `trace`")]
    pub fn note(&mut self, text: impl FnOnce() -> String) {
        self.trace(text)
    }

    /// Renamed to [`Self::trace_detail`].
    #[deprecated(note = "renamed to `trace_detail`")]
    pub fn note_detail(&mut self, text: impl FnOnce() -> String) {
        self.trace_detail(text)
    }

    /// Renamed to [`Self::respond_later`].
    #[deprecated(note = "renamed to `respond_later`")]
    pub fn answer_later(&mut self, op: u64, response: Response) {
        self.respond_later(op, response);
    }

    /// Renamed to [`Self::disconnect_watch`].
    #[deprecated(note = "renamed to `disconnect_watch`")]
    pub fn watch_broke(&mut self, watch: usize, member: u64) {
        self.disconnect_watch(watch, member);
    }
}

impl crate::history::History {
    /// Renamed to [`Self::respond`].
    #[deprecated(note = "renamed to `respond`")]
    pub fn answer(&mut self, id: u64, response: Response, now: Time) -> bool {
        self.respond(id, response, now)
    }
}

impl crate::member::Member {
    /// Renamed to [`Self::clock_jump`].
    #[deprecated(note = "renamed to `clock_jump`")]
    pub fn leap(&mut self, ticks: u64, env: &mut Environment) {
        self.clock_jump(ticks, env);
    }

    /// Renamed to [`Self::knows_non_voter`].
    #[deprecated(note = "renamed to `knows_non_voter`")]
    pub fn knows_without_a_vote(&self, id: u64) -> bool {
        self.knows_non_voter(id)
    }
}

impl crate::network::Conditions {
    /// Renamed to [`Self::reliable`].
    #[deprecated(note = "renamed to `reliable`")]
    pub fn fair() -> Self {
        Self::reliable()
    }
}

impl crate::network::Network {
    /// Renamed to [`Self::heal`].
    #[deprecated(note = "renamed to `heal`")]
    pub fn mend(&mut self) {
        self.heal();
    }
}

impl crate::random::Random {
    /// Renamed to [`Self::with_mean`].
    #[deprecated(note = "renamed to `with_mean`")]
    pub fn around(&mut self, mean: u64) -> u64 {
        self.with_mean(mean)
    }
}
