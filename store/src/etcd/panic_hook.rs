//! Panic hook: logs one line and ends the process, whichever thread panicked and whatever the build's panic strategy.
//!
//! A panic in Pintle's code means that an invariant is violated, so nothing more may be acknowledged: the process
//! aborts, which can leave a core dump. A panic in the storage engine most likely means corrupt files, so the backend
//! catches it. On the engine's own threads it exits with code 1 like any failed start. Acknowledged writes are in the WAL.

use std::any::Any;
use std::backtrace::Backtrace;
use std::panic::PanicHookInfo;
use std::path::{Path, PathBuf};

use crate::backend;

/// Makes every panic of this process end it.
pub(super) fn install(data_dir: PathBuf) {
    std::panic::set_hook(Box::new(move |panic| end(panic, &data_dir)));
}

#[expect(
    clippy::disallowed_methods,
    reason = "after a panic no destructor may be trusted, and every line of log is flushed by its own call"
)]
fn end(panic: &PanicHookInfo<'_>, data_dir: &Path) {
    if faults::is_contained() {
        return;
    }
    let error = text(panic.payload());
    let location = panic.location();
    let place = location.map(ToString::to_string).unwrap_or_default();
    if location.is_some_and(|location| backend::is_engine(location.file())) {
        let path = data_dir.join("member").join("sled");
        let message = "the checkpoint is damaged or cannot be used";
        tracing::error!(fatal = true, error, place, path = %path.display(), "{message}");
        std::process::exit(1);
    }
    let stack = Backtrace::force_capture();
    let message = "invariant violated, aborting";
    tracing::error!(fatal = true, error, place, stacktrace = %stack, "{message}");
    std::process::abort();
}

/// Returns a panic's message.
fn text(payload: &dyn Any) -> &str {
    let literal = payload.downcast_ref::<&str>().copied();
    literal
        .or_else(|| payload.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("no message")
}
