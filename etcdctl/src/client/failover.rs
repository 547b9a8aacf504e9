//! Failover: the one loop that connects, retries, moves to another endpoint and logs in again, for all calls and
//! streams.
//!
//! A call that is not idempotent is sent again only if it is known to have had no effect, so with several endpoints its
//! member is probed beforehand. Any other call is sent at once; while it waits its member is probed, and it is abandoned
//! as soon as another member serves and this one does not.

use std::io::Write;
use std::time::Duration;

use dial::Connection;
use faults::Backoff;
use proto::etcdserverpb as pb;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::{Code, Status};

use super::transport::Transport;
use super::{Client, Method, endpoints, method, status};
use crate::log::{self, Level};

/// Attempts of a call that is not retried for ever.
const ATTEMPTS_MAX: u32 = 100;
/// The delay between attempts. For calls that are retried for ever it grows up to the maximum.
const RETRY_DELAY: Duration = Duration::from_millis(25);
const RETRY_DELAY_MAX: Duration = Duration::from_millis(250);
/// How long a call waits before its member is probed. The interval doubles up to the maximum.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);
pub(super) const PROBE_INTERVAL_MAX: Duration = Duration::from_secs(2);
/// How long a call is held back while no member passes the probe; longer than an election with default settings.
const ELECTION_WAIT: Duration = Duration::from_secs(4);

/// A request, or the wait for the next response of a stream.
pub(super) trait Call {
    type Output;

    /// Makes one attempt. A stream is opened on `transport` unless it is open already.
    fn attempt(
        &mut self,
        transport: Transport,
    ) -> impl Future<Output = Result<Self::Output, Status>> + Send;

    /// Drops the stream of a failed attempt.
    fn reset(&mut self) {}
}

/// Which failed attempts are repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Retry {
    /// Only those that are known to have had no effect.
    IfRejected,
    /// Also those that ended with Unavailable.
    IfUnavailable,
    /// Retries all transient errors, without limit.
    Forever,
}

/// How a call is retried.
#[derive(Clone, Copy)]
pub(super) struct Policy {
    /// The gRPC path, for warnings.
    pub(super) path: &'static str,
    pub(super) retry: Retry,
    pub(super) deadline: Option<Instant>,
    /// How long an attempt waits before its member is probed.
    pub(super) probe_after: Duration,
    /// How long the first attempt may take even at a healthy member. It doubles whenever it runs out.
    pub(super) attempt_timeout: Option<Duration>,
}

impl Policy {
    /// The policy of a one-shot command.
    pub(super) fn of<Q, R>(method: &Method<Q, R>, deadline: Option<Instant>) -> Self {
        Self {
            path: method.path,
            retry: match method.repeatable {
                true => Retry::IfUnavailable,
                false => Retry::IfRejected,
            },
            deadline,
            probe_after: PROBE_INTERVAL,
            attempt_timeout: None,
        }
    }
}

/// Why an attempt ended without a result.
enum Interrupted {
    Failed(Status),
    /// Its member does not serve, and this one does.
    Replaced(Box<Connection>),
    TimedOut,
}

impl Client {
    /// Repeats `call` until it succeeds or `policy` ends it. Cancel safe if `call` is.
    pub(super) async fn run<C: Call>(
        &mut self,
        call: &mut C,
        mut policy: Policy,
        stderr: &mut (dyn Write + Send),
    ) -> Result<C::Output, Status> {
        let (mut attempt, mut moves) = (0, 0_u32);
        loop {
            // A probe costs a round trip, but keeps a call from alternating between two members that reject it.
            let outcome = self.attempt(call, policy, moves > 1).await;
            let (why, replacement) = match outcome {
                Ok(output) => return Ok(output),
                Err(Interrupted::Failed(why)) => (why, None),
                Err(Interrupted::Replaced(connection)) => (status::silent(), Some(*connection)),
                Err(Interrupted::TimedOut) => {
                    policy.attempt_timeout = policy.attempt_timeout.map(|limit| limit * 2);
                    (status::silent(), None)
                }
            };
            call.reset();
            let was_rejected = status::had_no_effect(&why);
            let (why, is_lost) = status::normalize(why, self.globals.receive_max);
            if is_lost {
                self.disconnect();
            }
            self.warn(stderr, policy.path, attempt, &why);
            attempt = attempt.saturating_add(1);
            if attempt == ATTEMPTS_MAX && policy.retry != Retry::Forever {
                return Err(why);
            }
            let is_retried = match policy.retry {
                Retry::IfRejected => was_rejected && self.has_alternatives(),
                Retry::IfUnavailable => why.code() == Code::Unavailable,
                Retry::Forever => status::is_transient(&why),
            };
            if self.needs_new_token(&why) {
                self.needs_login = true;
            } else if is_retried || (why.message() == status::LEARNER && self.has_alternatives()) {
                // Behind a single endpoint there may be a load balancer, so a new connection may reach another member.
                if self.has_alternatives() || policy.retry == Retry::Forever {
                    self.disconnect();
                    moves = moves.saturating_add(1);
                }
            } else {
                return Err(why);
            }
            if replacement.is_some() {
                (self.live, self.is_probed) = (replacement, true);
            } else if policy.retry == Retry::Forever {
                sleep(RETRY_DELAY.saturating_mul(attempt).min(RETRY_DELAY_MAX)).await;
            } else {
                sleep(RETRY_DELAY).await;
            }
        }
    }

    /// The login request, if a user is named.
    pub(super) fn credentials(&self) -> Option<pb::AuthenticateRequest> {
        let login = self.globals.login.clone()?;
        Some(pb::AuthenticateRequest {
            name: login.user,
            password: login.password,
        })
    }

    /// Keeps the token of a login.
    pub(super) fn accept_login(
        &mut self,
        reply: Result<pb::AuthenticateResponse, Status>,
    ) -> Result<(), Status> {
        let bad = |_| Status::internal("the server's auth token is not printable");
        self.token = match reply {
            Ok(reply) => Some(reply.token.parse().map_err(bad)?),
            Err(why) if why.message() == "etcdserver: authentication is not enabled" => None,
            Err(why) => return Err(why),
        };
        self.needs_login = false;
        Ok(())
    }

    async fn attempt<C: Call>(
        &mut self,
        call: &mut C,
        policy: Policy,
        probes: bool,
    ) -> Result<C::Output, Interrupted> {
        let is_write = policy.retry == Retry::IfRejected;
        let connection = self.connection(policy.deadline, is_write || probes);
        let connection = connection.await.map_err(Interrupted::Failed)?;
        if self.needs_login
            && let Some(request) = self.credentials()
        {
            self.token = None;
            let login = Transport::new(self, &connection).unary(&method::AUTHENTICATE, request);
            let login = async { Ok(login.await) };
            let policy = Policy {
                attempt_timeout: None,
                ..policy
            };
            let reply = self.supervise(login, &connection, policy).await?;
            self.accept_login(reply).map_err(Interrupted::Failed)?;
        }
        let mut transport = Transport::new(self, &connection);
        transport.deadline = policy.deadline;
        transport.requires_leader = is_write && self.has_alternatives();
        self.supervise(call.attempt(transport), &connection, policy)
            .await
    }

    /// The current connection, or a new one. With `probes` a serving member is preferred; if there is none the call is
    /// sent all the same, so that it gets the server's own error.
    async fn connection(
        &mut self,
        deadline: Option<Instant>,
        probes: bool,
    ) -> Result<Connection, Status> {
        let mut connection = match &self.live {
            Some(connection) => connection.clone(),
            None => self.connect(deadline).await?,
        };
        if probes && !self.is_probed && self.has_alternatives() {
            let left = deadline.map(|at| at.saturating_duration_since(Instant::now()));
            let limit = left.map_or(ELECTION_WAIT, |left| ELECTION_WAIT.min(left * 4 / 5));
            if let Ok(Some(serving)) = timeout(limit, self.replacement(&connection)).await {
                connection = serving;
            }
            self.is_probed = true;
        }
        self.live = Some(connection.clone());
        Ok(connection)
    }

    /// Awaits `response` until a timeout runs out or another member has to take over.
    async fn supervise<T>(
        &self,
        response: impl Future<Output = Result<T, Status>>,
        connection: &Connection,
        policy: Policy,
    ) -> Result<T, Interrupted> {
        let may_move = policy.retry != Retry::IfRejected && self.has_alternatives();
        let replaced = async {
            let mut backoff = Backoff::new(policy.probe_after, PROBE_INTERVAL_MAX);
            loop {
                sleep(backoff.next_delay()).await;
                if let Some(serving) = self.replacement(connection).await {
                    return serving;
                }
            }
        };
        let limit = policy.attempt_timeout;
        tokio::select! {
            biased;
            outcome = before(policy.deadline, response) => outcome.map_err(Interrupted::Failed),
            serving = replaced, if may_move => Err(Interrupted::Replaced(Box::new(serving))),
            () = sleep(limit.unwrap_or_default()), if limit.is_some() => Err(Interrupted::TimedOut),
        }
    }

    /// Whether a call may succeed with a new token. `--auth-jwt-token` cannot be renewed. A client that authenticates by
    /// certificate has no token, but its call can still race with a change of the auth store.
    fn needs_new_token(&self, why: &Status) -> bool {
        self.globals.token.is_none()
            && match why.message() {
                status::USER_EMPTY => self.globals.login.is_some(),
                status::INVALID_TOKEN | status::OLD_AUTH_REVISION => true,
                _ => false,
            }
    }

    fn disconnect(&mut self) {
        if let Some(live) = self.live.take() {
            self.failed = Some(live.target);
        }
        self.is_probed = false;
    }

    fn warn(&self, stderr: &mut (dyn Write + Send), method: &str, attempt: u32, why: &Status) {
        let endpoint = self.globals.endpoints.first().map_or("", |e| e.as_str());
        let fields = [
            ("target", endpoints::target(endpoint).shown().into()),
            ("peer", dial::peer(self.live.as_ref()).into()),
            ("method", method.into()),
            ("attempt", attempt.into()),
            ("error", status::rpc(why).into()),
        ];
        let now = (self.clock.wall)();
        let message = "retrying of unary invoker failed";
        // The call's own failure is reported by the command; a closed stderr changes nothing.
        let _ = log::line(stderr, now, Level::Warn, self.logger, message, &fields);
    }
}

async fn before<T>(
    deadline: Option<Instant>,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let Some(deadline) = deadline else {
        return call.await;
    };
    match timeout_at(deadline, call).await {
        Ok(Err(why)) if why.code() == Code::Cancelled && Instant::now() >= deadline => {
            Err(status::deadline())
        }
        Ok(outcome) => outcome,
        Err(_) => Err(status::deadline()),
    }
}
