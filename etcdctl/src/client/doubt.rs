//! Writes in doubt: an attempt that got no answer may still take effect, at any later time.

use std::io::Write;

use prost::Message;
use tonic::Status;

use super::failover::{Call, Policy, Retry};
use super::transport::Transport;
use super::{Client, Method, status};

/// What [`Client::write`] does about an attempt without an answer. By default, it fails.
#[derive(Default)]
pub(crate) struct Doubt {
    repeats: bool,
    /// Whether there was such an attempt.
    pub(crate) has_abandoned: bool,
}

impl Doubt {
    /// For a caller that can keep an abandoned attempt from taking effect later.
    pub(crate) fn repeating() -> Self {
        Self {
            repeats: true,
            ..Self::default()
        }
    }
}

impl Client {
    /// As [`Client::unary_with_retry`], for a request that must not take effect after later ones.
    pub(crate) async fn write<Q, R>(
        &mut self,
        method: &Method<Q, R>,
        request: Q,
        doubt: &mut Doubt,
        stderr: &mut (dyn Write + Send),
    ) -> Result<R, Status>
    where
        Q: Message + Clone + 'static,
        R: Message + Default + 'static,
    {
        let policy = Policy {
            retry: Retry::Forever,
            ..Policy::of(method, None)
        };
        let mut call = Tracked(method, request, doubt);
        self.run(&mut call, policy, stderr).await
    }
}

struct Tracked<'a, Q, R>(&'a Method<Q, R>, Q, &'a mut Doubt);

impl<Q, R> Call for Tracked<'_, Q, R>
where
    Q: Message + Clone + 'static,
    R: Message + Default + 'static,
{
    type Output = R;

    async fn attempt(&mut self, transport: Transport) -> Result<R, Status> {
        let Self(method, request, doubt) = self;
        if doubt.has_abandoned && !doubt.repeats {
            return Err(Status::aborted(
                "a write got no answer and may still be applied, so it is not repeated",
            ));
        }
        // It stays set if this future is dropped.
        let before = std::mem::replace(&mut doubt.has_abandoned, true);
        let reply = transport.unary(method, request.clone()).await;
        let is_open = |why: &Status| status::is_transient(why) && !status::had_no_effect(why);
        doubt.has_abandoned = before || reply.as_ref().is_err_and(is_open);
        reply
    }
}
