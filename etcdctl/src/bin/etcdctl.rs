//! The `etcdctl` binary: [`etcdctl::run`] on this process's arguments, environment and streams.

use std::process::ExitCode;

fn main() -> ExitCode {
    osutil::open_files::raise_limit();
    let args = std::env::args_os().skip(1);
    ExitCode::from(etcdctl::run_program(args))
}
