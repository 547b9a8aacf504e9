//! The state of one v2 invocation (streams and flags), and the setup of its client.

use std::io::{ErrorKind, Read as _, Write as _};

use tokio::runtime::Runtime;
use tokio::time::Instant;

use super::client::{Action, Client, Error, HttpResponse, keys};
use super::fault::{self, BAD_CONNECTION, SERVER};
use super::flag::Set;
use super::globals;
use super::print;
use crate::env::Env;
use crate::exit::{Done, Failure};
use crate::flag::lossy;
use crate::io::Io;

/// The state that every command receives.
pub(super) struct Session<'a> {
    pub(super) io: &'a mut Io,
    pub(super) env: &'a Env,
    /// The flags before the command.
    pub(super) globals: Set,
    /// The command's own flags and its arguments.
    pub(super) flags: Set,
    pub(super) runtime: Runtime,
}

impl<'a> Session<'a> {
    /// Creates the session, before the command is resolved.
    pub(super) fn new(io: &'a mut Io, env: &'a Env, globals: Set) -> Result<Self, Failure> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        Ok(Self {
            io,
            env,
            globals,
            flags: Set::new(Vec::new()),
            runtime,
        })
    }

    /// Returns the value of `--output`.
    pub(super) fn format(&self) -> String {
        lossy(&self.globals.text("output"))
    }

    /// A client of the endpoints given.
    pub(super) fn client(&mut self) -> Result<Client, Failure> {
        match self.try_client() {
            Ok(client) => Ok(client),
            Err(why) => fault::plain(self.io, &why.to_string()),
        }
    }

    fn try_client(&mut self) -> anyhow::Result<Client> {
        let endpoints = globals::endpoints(&self.globals, self.env, self.io, &self.runtime)?;
        let secure = globals::secure(&self.globals, self.env)?;
        let login = globals::login(&self.globals, self.env, self.io)?;
        let header_timeout = globals::header_timeout(&self.globals);
        let is_debug = self.globals.switch("debug");
        Ok(Client::new(
            endpoints,
            secure,
            login,
            header_timeout,
            is_debug,
        ))
    }

    /// Returns a client whose endpoints are synced with the cluster's member list.
    pub(super) fn connect(&mut self) -> Result<Client, Failure> {
        let mut client = self.client()?;
        if !self.globals.switch("no-sync") {
            self.sync(&mut client)?;
        }
        self.show_endpoints(&client)?;
        Ok(client)
    }

    /// [`Session::connect`] for the user and role commands, which print the endpoints once more.
    pub(super) fn connect_for_auth(&mut self) -> Result<Client, Failure> {
        let client = self.connect()?;
        self.show_endpoints(&client)?;
        Ok(client)
    }

    /// Prints the endpoints if `--debug` is set.
    pub(super) fn show_endpoints(&mut self, client: &Client) -> Done {
        if client.is_debug {
            let endpoints = client.endpoints_joined(", ");
            writeln!(self.io.stderr, "Cluster-Endpoints: {endpoints}")?;
        }
        Ok(())
    }

    fn sync(&mut self, client: &mut Client) -> Done {
        if client.is_debug {
            let given = client.endpoints_joined(",");
            let err = &mut self.io.stderr;
            writeln!(err, "start to sync cluster using endpoints({given})")?;
        }
        let deadline = self.deadline();
        let synced = client.sync(Some(deadline), &mut *self.io.stderr);
        match self.runtime.block_on(synced) {
            Err(why @ Error::NoEndpoints) => {
                let given = client.endpoints_joined(",");
                writeln!(
                    self.io.stderr,
                    "etcd cluster has no published client endpoints.\n\
                     Try '--no-sync' if you want to access non-published client endpoints({given})."
                )?;
                return fault::request_failed(self.io, SERVER, &why);
            }
            Err(why) if why.is_connection_error() => {
                return fault::request_failed(self.io, BAD_CONNECTION, &why);
            }
            // Any other error either recurs in the command itself or does not matter.
            Ok(()) | Err(_) => {}
        }
        if client.is_debug {
            let found = client.endpoints_joined(",");
            writeln!(self.io.stderr, "got endpoints({found}) after sync")?;
        }
        Ok(())
    }

    /// The deadline of a command that starts now.
    pub(super) fn deadline(&self) -> Instant {
        Instant::now() + globals::total(&self.globals)
    }

    /// Sends a request, failing over between members.
    pub(super) fn request(
        &mut self,
        client: &mut Client,
        action: &Action,
        deadline: Option<Instant>,
    ) -> Result<HttpResponse, Error> {
        let request = client.request(action, deadline, &mut *self.io.stderr);
        self.runtime.block_on(request)
    }

    /// Sends the request, if it could be built, and decodes the response.
    pub(super) fn exchange<T>(
        &mut self,
        client: &mut Client,
        deadline: Instant,
        action: Result<Action, Error>,
        read: impl FnOnce(&HttpResponse) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let response = self.request(client, &action?, Some(deadline))?;
        read(&response)
    }

    /// Sends a request of the keys API; an error ends the command.
    pub(super) fn keys_request(
        &mut self,
        client: &mut Client,
        action: Action,
    ) -> Result<keys::Response, Failure> {
        let deadline = self.deadline();
        let response = self.exchange(client, deadline, Ok(action), keys::response);
        match response {
            Ok(response) => Ok(response),
            Err(why) => fault::request_failed(self.io, SERVER, &why),
        }
    }

    /// Sends a request of the keys API, and prints the response in the selected format.
    pub(super) fn request_and_print(&mut self, client: &mut Client, action: Action) -> Done {
        let response = self.keys_request(client, action)?;
        let format = self.format();
        print::response(self.io, &format, &response)
    }

    /// Unwraps a request's result, or fails the command with the bare error message.
    pub(super) fn accept<T>(&mut self, outcome: Result<T, Error>) -> Result<T, Failure> {
        match outcome {
            Ok(given) => Ok(given),
            Err(why) => fault::plain(self.io, &why.to_string()),
        }
    }

    /// Returns the required first argument.
    pub(super) fn key(&mut self) -> Result<Vec<u8>, Failure> {
        match self.flags.args.first() {
            Some(key) => Ok(key.clone()),
            None => fault::report(self.io, fault::BAD_ARGS, "key required"),
        }
    }

    /// The second argument, or else all of stdin, which must not be empty then.
    pub(super) fn value(&mut self) -> Result<Vec<u8>, Failure> {
        if let Some(value) = self.flags.args.get(1) {
            return Ok(value.clone());
        }
        let mut value = Vec::new();
        match self.io.stdin.read_to_end(&mut value) {
            Ok(1..) => Ok(value),
            Err(why) if why.kind() == ErrorKind::FileTooLarge => {
                fault::report(self.io, fault::BAD_ARGS, &why.to_string())
            }
            _ => fault::report(self.io, fault::BAD_ARGS, "value required"),
        }
    }
}
