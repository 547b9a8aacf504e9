//! The API server as a program of its own, which builds much faster than `pintle`.

fn main() -> std::process::ExitCode {
    apiserver::run::run(std::env::args_os().collect())
}
