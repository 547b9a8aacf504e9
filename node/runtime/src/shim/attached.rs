//! Attached clients: fans a container's stdout and stderr out to the clients of `attach`.
//!
//! `kubectl run` attaches after the container has started, when a fast program has already written its output. So early
//! output is buffered for the first client. One that has just read the log, as kubectl does since 1.36, gets the rest.
//! Any other gets all of it if the container has `stdinOnce`, and so expects a client.
//!
//! As with containerd, a client that does not read holds the program up, so that it loses no output.

mod backlog;

use std::cell::RefCell;
use std::rc::{Rc, Weak};
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::backlog::Backlog;
use crate::stream::Stream;

/// Pipe sizes that hold whatever an exited program has left in its own pipe. Without root only the second is allowed.
const FINAL_PIPE_BYTES: [usize; 2] = [4 << 20, 1 << 20];

/// How long a program that has filled the buffer waits for an expected client.
const FIRST_CLIENT_TIMEOUT: Duration = Duration::from_secs(10);

/// A full buffer keeps the newest output for this long after the start, which is how long kubectl waits for a pod.
const EARLY: Duration = Duration::from_secs(60);

/// The output streams of one attached client.
#[derive(Debug)]
pub(super) struct Listener {
    pub(super) output: Option<Stream>,
    pub(super) errors: Option<Stream>,
}

/// The clients attached to a container, and the output buffered for the first one.
#[derive(Debug)]
pub(super) struct AttachedClients {
    /// `None` once the program has exited.
    listeners: RefCell<Option<Vec<Rc<Listener>>>>,
    /// Of stdout and of stderr; `None` once a client has attached, or none is likely to.
    backlog: RefCell<Option<[Backlog; 2]>>,
    start: Instant,
    is_expected: bool,
    /// Cancelled once a client has attached, or the program has exited.
    first_client: CancellationToken,
}

impl Listener {
    /// Writes output to this client; returns whether it is still attached.
    async fn deliver(&self, bytes: &[u8], name: &str) -> bool {
        let stream = match name {
            "stdout" => &self.output,
            _ => &self.errors,
        };
        let Some(stream) = stream else { return true };
        stream.write_all(bytes).await.is_ok()
    }
}

impl AttachedClients {
    /// Starts without clients.
    pub(super) fn new(is_expected: bool) -> Self {
        Self {
            listeners: RefCell::new(Some(Vec::new())),
            backlog: RefCell::new(Some(Default::default())),
            start: Instant::now(),
            is_expected,
            first_client: CancellationToken::new(),
        }
    }

    /// Sends output to all attached clients.
    pub(super) async fn broadcast(&self, bytes: &[u8], name: &str) {
        if self.backlog.borrow().is_some() {
            return self.buffer(bytes, usize::from(name != "stdout")).await;
        }
        let listeners = self.listeners.borrow().clone();
        for one in listeners.into_iter().flatten() {
            if !one.deliver(bytes, name).await {
                self.leave(&Rc::downgrade(&one));
            }
        }
    }

    /// Adds a client, which first receives the buffered output after what it has `seen`.
    pub(super) fn join(&self, one: Listener, seen: Option<[u64; 2]>) -> Weak<Listener> {
        let one = Rc::new(one);
        if let Some(backlogs) = self.backlog.take() {
            let is_whole = backlogs.iter().all(Backlog::is_whole);
            let seen = seen.or((self.is_expected && is_whole).then_some([0, 0]));
            for (index, stream) in [&one.output, &one.errors].into_iter().enumerate() {
                if let (Some(stream), Some(seen)) = (stream, seen) {
                    // The client may have left already.
                    let _ = stream.write_now(backlogs[index].after(seen[index]));
                }
            }
        }
        self.first_client.cancel();
        if let Some(listeners) = &mut *self.listeners.borrow_mut() {
            listeners.push(one.clone());
        }
        Rc::downgrade(&one)
    }

    /// Removes a client, and so closes its streams.
    pub(super) fn leave(&self, one: &Weak<Listener>) {
        if let Some(listeners) = &mut *self.listeners.borrow_mut() {
            listeners.retain(|other| !Rc::downgrade(other).ptr_eq(one));
        }
    }

    /// Makes room for the rest of an exited program's output in the clients' pipes. A slow client then delays neither
    /// the log nor the exit, and can read on after this shim has ended.
    pub(super) fn make_room(&self) {
        self.first_client.cancel();
        for one in self.listeners.borrow().iter().flatten() {
            for stream in one.output.iter().chain(&one.errors) {
                let [large, small] = FINAL_PIPE_BYTES;
                let grown = stream.set_pipe_size(large);
                if let Err(error) = grown.or_else(|_| stream.set_pipe_size(small)) {
                    super::log_error(&format!(
                        "failed to grow the pipe of an attached client: {error}"
                    ));
                }
            }
        }
    }

    /// Closes all clients' streams after the program has exited.
    pub(super) fn end(&self) {
        self.listeners.take();
    }

    /// Adds output to a stream's backlog, and makes room for more.
    async fn buffer(&self, bytes: &[u8], stream: usize) {
        let must_wait = self.backlog.borrow_mut().as_mut().is_some_and(|backlogs| {
            backlogs[stream].push(bytes);
            self.is_expected && backlogs[stream].is_full() && backlogs.iter().all(Backlog::is_whole)
        });
        if must_wait {
            let _ = tokio::time::timeout(FIRST_CLIENT_TIMEOUT, self.first_client.cancelled()).await;
        }
        let mut backlog = self.backlog.borrow_mut();
        match &mut *backlog {
            Some(backlogs) if !backlogs[stream].is_full() => {}
            Some(backlogs) if self.start.elapsed() < EARLY => backlogs[stream].trim(),
            _ => *backlog = None,
        }
    }
}

#[cfg(test)]
mod tests;
