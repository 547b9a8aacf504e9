//! `systemctl` for a command that is within an async runtime. [`units::systemctl`] starts one of its own, so it gets a
//! thread.

pub(super) fn run(arguments: &[&str]) -> Result<(), units::Error> {
    on_thread(|| units::systemctl::run(arguments))
}

pub(super) fn main_pid(unit: &str) -> Option<u32> {
    on_thread(|| units::systemctl::main_pid(unit))
}

fn on_thread<T: Send>(call: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| scope.spawn(call).join())
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
