//! Users, roles and permissions: random calls by random callers must get the same responses from both servers.
//! `PINTLE_COMPAT_SEEDS` and `PINTLE_COMPAT_REQUESTS` apply as in [`crate::random`].

#![allow(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod administration;
mod call;
mod generate;
mod jwt;
mod open_streams;
mod send;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use tonic::transport::{Channel, Endpoint};

use self::call::{Call, Caller};
use self::generate::Generator;
use crate::pair::Servers;
use crate::random::Plan;

/// How many calls before a difference are shown.
const SHOWN_MAX: usize = 30;

/// One server and the tokens that it issued.
struct Side {
    _server: harness::Server,
    channel: Channel,
    /// The last token of each user.
    tokens: BTreeMap<String, String>,
}

impl Side {
    async fn start(binary: &Path) -> Side {
        Side::start_with(binary, &["--bcrypt-cost=4".to_owned()]).await
    }

    async fn start_with(binary: &Path, flags: &[String]) -> Side {
        let options = harness::Options::new(binary).flags(flags.iter().cloned());
        let start = move || harness::Server::start_with(options).unwrap();
        let server = tokio::task::spawn_blocking(start).await.unwrap();
        let endpoint = Endpoint::new(server.client_url()).unwrap();
        Side {
            channel: endpoint.connect().await.unwrap(),
            _server: server,
            tokens: BTreeMap::new(),
        }
    }

    /// Returns the response with server-generated values masked.
    async fn send(&mut self, by: &Caller, call: &Call) -> String {
        let token = match by {
            Caller::Anonymous => None,
            Caller::Token(text) => Some(text.clone()),
            // A user that never logged in sends an invalid token.
            Caller::User(name) => Some(self.tokens.get(name).cloned().unwrap_or("none.1".into())),
        };
        let (response, given) = send::send(&self.channel, token.as_deref(), call).await;
        if let (Some(token), Call::Authenticate(request)) = (given, call) {
            self.tokens.insert(request.name.clone(), token);
        }
        response
    }
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn both_servers_grant_the_same_permissions() {
        let servers = Servers::find().unwrap();
        let plan = Plan::from_env().unwrap();
        let (mut rejected, mut denied) = (0, 0);
        let calls = plan.requests * plan.seeds.len();
        for seed in plan.seeds {
            let mut ours = Side::start(&servers.a).await;
            let mut real = Side::start(&servers.b).await;
            let mut generator = Generator::new(seed);
            let mut history = Vec::new();
            for _ in 0..plan.requests {
                let (by, call) = generator.next();
                let responses = tokio::join!(ours.send(&by, &call), real.send(&by, &call));
                generator.learn(&call, &responses.1);
                rejected += usize::from(responses.1.starts_with("Err"));
                denied += usize::from(responses.1.contains("PermissionDenied"));
                history.push(format!("{by:?}: {call:?}\n    {}", responses.1));
                if responses.0 != responses.1 {
                    let mut report = format!("seed {seed}, call {}:\n", history.len());
                    for line in &history[history.len().saturating_sub(SHOWN_MAX)..] {
                        writeln!(report, "{line}").unwrap();
                    }
                    panic!(
                        "{report}--- etcd:\n{}\n--- under test:\n{}",
                        responses.1, responses.0
                    );
                }
            }
        }
        // The test is meaningless if all calls are allowed, or all denied.
        let share = rejected * 100 / calls;
        assert!((10..80).contains(&share), "{share} % refused");
        assert!(
            denied > calls / 200,
            "{denied} of {calls} calls were denied"
        );
    }
}
