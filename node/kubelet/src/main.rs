//! The standalone `kubelet` binary, equivalent to `pintle kubelet`.

use std::process::ExitCode;

fn main() -> ExitCode {
    faults::install_hook();
    osutil::open_files::raise_limit();
    kubelet::run::run(std::env::args_os().collect())
}
