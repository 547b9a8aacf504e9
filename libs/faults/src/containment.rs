//! Panic containment: a panic costs one [`Unit`] of work, or else the process (docs/reference/request-limits.md).
//!
//! ```text
//! no scope                      a panic aborts, so that no task ends unnoticed
//! └─ catch, catch_async         it unwinds to here, is counted, and is logged with the object
//!    └─ fatal, fatal_async      it aborts: locks do not poison, so half-updated shared state would be served
//! ```
//!
//! A scope belongs to a thread, and that of a future lasts for each poll. A spawned task begins without one. Panics
//! abort only in a process that has called [`install_hook`].

mod failpoint;
mod hook;
mod unit;

use std::any::Any;
use std::cell::Cell;
use std::fmt::Display;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::{Pin, pin};
use std::sync::LazyLock;
use std::task::Poll;
use std::time::Duration;

use crate::FailureLog;
use tokio::task::JoinError;
use tracing::Span;

pub use hook::install_hook;
pub use unit::Unit;

const RESTART_DELAY: Duration = Duration::from_secs(1);

thread_local! {
    static IS_CONTAINED: Cell<bool> = const { Cell::new(false) };
}

/// A panic that was caught. It has been counted and logged.
#[derive(Debug, thiserror::Error)]
#[error("panic: {message}")]
pub struct Panic {
    message: String,
}

/// Runs `work` on `object`.
///
/// # Errors
/// It panicked.
pub fn catch<T>(unit: Unit, object: &dyn Display, work: impl FnOnce() -> T) -> Result<T, Panic> {
    let (mut work, mut output) = (Some(work), None);
    run_contained(unit, object, &mut || output = work.take().map(|it| it()))?;
    Ok(output.expect("the work was called once, and has returned"))
}

/// As [`catch`], for a future, whose log lines name `object`. The caller pins it, so that it is not stored twice.
///
/// # Errors
/// It panicked.
pub async fn catch_async<T>(
    unit: Unit,
    object: impl Display,
    mut work: Pin<&mut impl Future<Output = T>>,
) -> Result<T, Panic> {
    let span = unit.span(&object);
    poll_fn(move |context| {
        let poll = || {
            let _entered = span.enter();
            work.as_mut().poll(context)
        };
        match catch(unit, &object, poll) {
            Ok(poll) => poll.map(Ok),
            Err(panic) => Poll::Ready(Err(panic)),
        }
    })
    .await
}

/// Runs a call into a library that panics on bad input. The caller reports the error.
pub fn as_error<T>(work: impl FnOnce() -> T) -> Result<T, Panic> {
    let _scope = Scope::enter(true);
    catch_unwind(AssertUnwindSafe(work)).map_err(|payload| Panic {
        message: message(&*payload),
    })
}

/// Whether a panic on this thread will be caught. For a program with a panic hook of its own.
#[must_use]
pub fn is_contained() -> bool {
    IS_CONTAINED.get()
}

/// Runs a loop that keeps no state between runs, and starts it again after a panic.
pub async fn restart<F: Future<Output = ()>>(name: &'static str, start: impl Fn() -> F) {
    loop {
        let run = pin!(start());
        if catch_async(Unit::Controller, name, run).await.is_ok() {
            return;
        }
        tokio::time::sleep(RESTART_DELAY).await;
    }
}

/// Runs `work` on a thread that may block, in the caller's scope. Its panic continues in the caller.
///
/// # Errors
/// The async runtime is shutting down.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, JoinError> {
    let is_contained = IS_CONTAINED.get();
    let span = Span::current();
    let task = tokio::task::spawn_blocking(move || {
        let _entered = span.entered();
        let _scope = Scope::enter(is_contained);
        work()
    });
    task.await.map_err(|error| match error.try_into_panic() {
        Ok(payload) => resume_unwind(payload),
        Err(cancelled) => cancelled,
    })
}

/// As [`blocking`], for work that may never return, such as a system call on a hung file system. It gets a thread of
/// its own, which neither uses up the async runtime's pool nor delays its shutdown.
///
/// # Errors
/// No thread could be started.
pub async fn detached<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> std::io::Result<T> {
    let is_contained = IS_CONTAINED.get();
    let (sender, receiver) = tokio::sync::oneshot::channel();
    let span = Span::current();
    let work: Box<dyn FnOnce() + Send> = Box::new(move || {
        let _entered = span.entered();
        let _scope = Scope::enter(is_contained);
        // The caller may have been cancelled.
        _ = sender.send(catch_unwind(AssertUnwindSafe(work)));
    });
    std::thread::Builder::new().spawn(work)?;
    let outcome = receiver.await.map_err(std::io::Error::other)?;
    Ok(outcome.unwrap_or_else(|payload| resume_unwind(payload)))
}

/// Runs `work`, whose panic aborts the process even if a caller would catch it.
pub fn fatal<T>(work: impl FnOnce() -> T) -> T {
    let _scope = Scope::enter(false);
    work()
}

/// As [`fatal`], for a future.
pub fn fatal_async<F: Future + Unpin>(mut work: F) -> impl Future<Output = F::Output> {
    poll_fn(move |context| fatal(|| Pin::new(&mut work).poll(context)))
}

/// Restores the enclosing scope when it is dropped.
struct Scope {
    was_contained: bool,
}

impl Scope {
    fn enter(is_contained: bool) -> Self {
        Self {
            was_contained: IS_CONTAINED.replace(is_contained),
        }
    }
}

impl Drop for Scope {
    fn drop(&mut self) {
        IS_CONTAINED.set(self.was_contained);
    }
}

/// Not generic, so that it is compiled once.
fn run_contained(unit: Unit, object: &dyn Display, work: &mut dyn FnMut()) -> Result<(), Panic> {
    static FAILURES: LazyLock<FailureLog> = LazyLock::new(FailureLog::default);
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        let _scope = Scope::enter(true);
        failpoint::check(unit, object);
        work();
    }));
    outcome.map_err(|payload| {
        let panic = Panic {
            message: message(&*payload),
        };
        unit.count_panic();
        FAILURES.warn(unit.action(), object, &panic);
        panic
    })
}

/// The start of what `panic!` was given, which can quote input of any length.
fn message(payload: &dyn Any) -> String {
    let literal = payload.downcast_ref::<&str>().copied();
    let text = literal.or_else(|| payload.downcast_ref::<String>().map(String::as_str));
    format!("{:.500}", text.unwrap_or("no message"))
}
