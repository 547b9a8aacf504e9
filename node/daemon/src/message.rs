//! The messages between a server and a daemon, framed by [`wire`].
//!
//! ```text
//! daemon: Hello, then Socket for each of its sockets     then Done for each command but Ping; Pong; Log; Statistics
//! server:                                                Update, Open, Close, Drain; Ping
//! ```
//! A server takes over from the daemons of every earlier release, so all messages but `Update` only ever gain optional
//! fields. An `Update` goes only to a daemon with the server's own version and build. `Statistics` go only to a
//! server that has sent one.

use serde::{Deserialize, Serialize};

use crate::socket::Address;

/// The version of the messages, including the updates of all services.
pub(crate) const VERSION: u32 = 1;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Command<U = ()> {
    Update(U),
    /// Serve the attached socket.
    Open,
    Close(Address),
    /// Close all sockets, finish the accepted connections, and exit.
    Drain,
    Ping,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Report {
    Hello(Hello),
    /// Attached is a socket that the daemon serves.
    Socket,
    Done,
    Pong,
    Log(String),
    /// The service's counters since the last ping.
    Statistics(String),
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Hello {
    pub(crate) version: u32,
    /// Identifies the executable and its arguments.
    pub(crate) build: String,
    pub(crate) sockets: usize,
    pub(crate) is_draining: bool,
}

#[cfg(test)]
mod tests {
    use serde::de::DeserializeOwned;

    use super::*;

    #[track_caller]
    fn check<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(
        message: T,
        line: Option<&str>,
    ) {
        let line = line.unwrap();
        assert_eq!(serde_json::to_string(&message).unwrap(), line);
        assert_eq!(serde_json::from_str::<T>(line).unwrap(), message);
    }

    #[test]
    fn the_messages_of_a_handover_stay_as_in_version_1() {
        let mut lines = include_str!("version-1.jsonl").lines();
        let hello = Hello {
            version: 1,
            build: "build".to_owned(),
            sockets: 1,
            is_draining: false,
        };
        let log = Report::Log("line".to_owned());
        for report in [
            Report::Hello(hello),
            Report::Socket,
            Report::Done,
            Report::Pong,
            log,
        ] {
            check(report, lines.next());
        }
        let close = Command::Close(Address::Tcp(([0, 0, 0, 0], 80).into()));
        for command in [Command::<()>::Open, close, Command::Drain, Command::Ping] {
            check(command, lines.next());
        }
    }
}
