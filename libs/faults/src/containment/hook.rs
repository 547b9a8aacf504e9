//! The panic hook: aborts the process unless the panic will be caught.

use std::backtrace::Backtrace;
use std::collections::BTreeSet;
use std::panic::PanicHookInfo;

use parking_lot::Mutex;

use crate::containment::{IS_CONTAINED, message};

/// Makes a panic outside of a containment scope abort the process, after the usual message.
pub fn install_hook() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if IS_CONTAINED.get() {
            return log_first(panic);
        }
        print(panic);
        std::process::abort();
    }));
}

/// A stack trace is costly, and a client may be able to repeat a panic, so each location gets one.
fn log_first(panic: &PanicHookInfo<'_>) {
    static LOGGED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let location = panic.location().map(ToString::to_string);
    let location = location.unwrap_or_default();
    if LOGGED.lock().insert(location.clone()) {
        let (error, stacktrace) = (message(panic.payload()), Backtrace::force_capture());
        tracing::error!(error, location, %stacktrace, "observed a panic");
    }
}
