//! Private network namespaces for tests: nothing in them is visible outside, and they end with the test, as do all
//! processes in them.

use std::fs::File;
use std::os::fd::AsFd;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::JoinHandle;
use std::time::Duration;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::{Error, command, termination};

/// Set in the re-executed, isolated process.
const INSIDE: &str = "PINTLE_TEST_NETWORK";
/// The timeout for the isolated test.
const TIMEOUT: Duration = Duration::from_secs(900);

/// Returns true if this process has private network (loopback only), mount and PID namespaces. Otherwise it re-executes
/// the calling test in such a process and returns false, and the caller must return.
///
/// # Errors
/// [`Error::Network`] with the stdout of the isolated test, if it fails. Its stderr is that of this process.
pub fn isolate() -> Result<bool, Error> {
    if is_isolated() {
        return Ok(true);
    }
    let output = stdout_of(&mut reexec_test())?;
    if output.contains("running 1 test") {
        #[allow(
            clippy::print_stdout,
            reason = "the test's own output, which its runner captures"
        )]
        {
            print!("{output}");
        }
        return Ok(false);
    }
    let output = "the calling thread is not named after a test".to_owned();
    Err(Error::Network { output })
}

/// Whether this process was started by [`reexec`].
#[must_use]
pub fn is_isolated() -> bool {
    std::env::var_os(INSIDE).is_some()
}

/// A command that re-executes this program in private namespaces, with only a loopback interface. The caller adds
/// arguments.
///
/// # Errors
/// [`Error::Io`] if the program cannot be found.
pub fn reexec() -> Result<Command, Error> {
    // This process must outlive the isolated one, which cleans up.
    termination::defer();
    let program =
        std::env::current_exe().map_err(Error::io("find the running program", "/proc/self/exe"))?;
    let mut command = Command::new("unshare");
    // `ip netns` keeps names below /run, which other tests must not see. A fresh /sys shows this namespace's
    // interfaces, and the cgroups are mounted into it again. PID 1 stays to reap orphans.
    let prepare = "mkdir -p /run/netns && mount -t tmpfs none /run/netns \
                   && mkdir /run/netns/groups && mount --rbind /sys/fs/cgroup /run/netns/groups \
                   && mount -t sysfs none /sys && mount --rbind /run/netns/groups /sys/fs/cgroup \
                   && umount -l /run/netns/groups && rmdir /run/netns/groups \
                   && ip link set lo up && \"$@\"; exit $?";
    command
        .args(["--net", "--mount", "--pid", "--mount-proc"])
        .args(["--fork", "--kill-child", "sh", "-c", prepare, "sh"])
        .arg(program)
        .env("PATH", crate::peers::path())
        .env(INSIDE, "1");
    Ok(command)
}

/// Like [`reexec`], with the arguments for the calling test. Unlike [`isolate`], it sets no time limit and does not
/// hold back the output.
///
/// # Panics
/// If the program cannot be found, or this is not a test's thread.
#[must_use]
pub fn reexec_test() -> Command {
    let thread = std::thread::current();
    let test = thread.name().expect("a test's thread has its name");
    let mut command = crate::error::or_fail(reexec());
    command.args([test, "--exact", "--nocapture"]);
    command
}

/// Like [`reexec`], but without a PID namespace: the command becomes the program, which receives signals itself, and
/// its children can clean up after it has been killed.
///
/// # Errors
/// [`Error::Io`] if the program cannot be found.
pub fn reexec_with_host_pids() -> Result<Command, Error> {
    let program =
        std::env::current_exe().map_err(Error::io("find the running program", "/proc/self/exe"))?;
    let prepare = "mkdir -p /run/netns && mount -t tmpfs none /run/netns \
                   && ip link set lo up && exec \"$@\"";
    let mut command = Command::new("unshare");
    command
        .args(["--net", "--mount", "sh", "-c", prepare, "sh"])
        .arg(program)
        .env("PATH", crate::peers::path())
        .env(INSIDE, "1");
    Ok(command)
}

/// Prepares the namespaces of [`isolate`] for a node: an address, a default route through the interface `uplink`, and no
/// state of other nodes.
///
/// # Errors
/// [`Error::Network`] with the output of the failed command.
pub fn machine() -> Result<(), Error> {
    private_node_paths()?;
    let made = script(
        "ip link add uplink type bridge
         ip address add 10.99.0.1/24 dev uplink
         ip link set uplink up
         ip route add default via 10.99.0.254",
    );
    made.map(drop)
}

/// Keeps what nodes create in `/run/pintle`, `/var/lib` and `/var/log` in this mount namespace.
///
/// # Errors
/// [`Error::Network`] if a mount fails.
pub fn private_node_paths() -> Result<(), Error> {
    let mounted = script(
        "mkdir -p /run/pintle
         mount -t tmpfs none /run/pintle
         for name in lib log; do
             upper=/run/pintle/$name
             mkdir -m 755 $upper $upper.work
             for hidden in kubelet pods containers; do mknod $upper/$hidden c 0 0; done
             mount -t overlay -o lowerdir=/var/$name,upperdir=$upper,workdir=$upper.work none /var/$name
         done
         mount -t tmpfs none /run/pintle",
    );
    mounted.map(drop)
}

/// Runs a shell script that stops at the first failure, and returns its output.
///
/// # Errors
/// [`Error::Network`] if one fails.
pub fn script(lines: &str) -> Result<String, Error> {
    stdout_of(
        Command::new("sh")
            .args(["-ec", lines])
            .stderr(Stdio::piped()),
    )
}

/// Runs `work` on a thread in a network namespace created by `ip netns add`.
///
/// # Errors
/// [`Error::Io`] if the namespace does not exist.
pub fn within<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<JoinHandle<Result<T, Error>>, Error> {
    let path = Path::new("/run/netns").join(name);
    let file = File::open(&path).map_err(Error::io("open", path.display().to_string()))?;
    Ok(std::thread::spawn(move || {
        move_into_link_name_space(file.as_fd(), Some(LinkNameSpaceType::Network))
            .map_err(|error| Error::io("enter", path.display().to_string())(error.into()))?;
        Ok(work())
    }))
}

fn stdout_of(command: &mut Command) -> Result<String, Error> {
    let output = command::run(command, TIMEOUT)?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(text);
    }
    Err(Error::Network {
        output: text + &String::from_utf8_lossy(&output.stderr),
    })
}
