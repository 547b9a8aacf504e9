//! The kubelet as a program of its own; `pintle kubelet` is the same.

use std::process::ExitCode;

fn main() -> ExitCode {
    osutil::open_files::raise_limit();
    kubelet::run::run(std::env::args_os().collect())
}
