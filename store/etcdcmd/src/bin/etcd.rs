//! The `etcd` binary.

use std::ffi::OsString;
use std::process::ExitCode;

#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: allocator::Jemalloc = allocator::Jemalloc;

fn main() -> ExitCode {
    faults::install_hook();
    osutil::open_files::raise_limit();
    allocator::start_background_thread();
    let text = |text: OsString| text.to_string_lossy().into_owned();
    let arguments: Vec<String> = std::env::args_os().map(text).collect();
    let environment: Vec<(String, String)> = std::env::vars_os()
        .map(|(name, value)| (text(name), text(value)))
        .collect();
    etcdcmd::etcd(&arguments, &environment)
}
