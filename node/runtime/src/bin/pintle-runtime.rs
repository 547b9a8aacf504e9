//! Standalone binary of the container runtime, for development. Users run `pintle runtime`.

use std::process::ExitCode;

fn main() -> ExitCode {
    faults::install_hook();
    osutil::open_files::raise_limit();
    let mut arguments: Vec<_> = std::env::args_os().collect();
    if arguments
        .get(1)
        .is_some_and(|role| role == runtime::shim::ROLE)
    {
        arguments.remove(0);
        return runtime::shim::run(arguments);
    }
    runtime::run::run(arguments)
}
