//! `etcd`, `etcdctl` and `etcdutl` in one binary, which the store's packages link under these names.

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;

#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: allocator::Jemalloc = allocator::Jemalloc;

fn main() -> ExitCode {
    osutil::open_files::raise_limit();
    let mut arguments = std::env::args_os();
    let path = text(arguments.next().unwrap_or_default());
    // Users rename these programs, for example to `etcdctl-3.7`.
    let name = path.rsplit('/').next().unwrap_or_default();
    if name.contains("ctl") {
        etcdctl::run_program(arguments).into()
    } else if name.contains("utl") {
        etcdctl::utl::run(arguments, &mut io::stdout(), &mut io::stderr()).into()
    } else {
        etcd()
    }
}

fn etcd() -> ExitCode {
    faults::install_hook();
    allocator::start_background_thread();
    let arguments = Vec::from_iter(std::env::args_os().map(text));
    let environment = std::env::vars_os().map(|(name, value)| (text(name), text(value)));
    etcdcmd::etcd(&arguments, &Vec::from_iter(environment))
}

fn text(word: OsString) -> String {
    word.to_string_lossy().into_owned()
}
