//! Private network namespaces for tests: nothing in them is visible outside, and they end with the test, as do all
//! processes in them.

use std::fs::File;
use std::os::fd::AsFd;
use std::path::Path;
use std::process::Command;
use std::thread::JoinHandle;
use std::time::Duration;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::{Error, output};

/// Set in the process that has a network of its own.
const INSIDE: &str = "PINTLE_TEST_NETWORK";
/// How long the test may take in there.
const LIMIT: Duration = Duration::from_secs(300);

/// Whether this process has a network of its own, with only a loopback, and mounts and processes of its own. If not,
/// `test` of the same program is run again in a process that has; whoever calls returns then, for the work is done.
///
/// # Errors
/// [`Error::Network`] if the test fails there, with what it said.
pub fn alone(test: &str) -> Result<bool, Error> {
    if is_alone() {
        return Ok(true);
    }
    stdout_of(again()?.args([test, "--exact", "--nocapture"])).map(|_| false)
}

/// Whether this process was started by [`again`].
#[must_use]
pub fn is_alone() -> bool {
    std::env::var_os(INSIDE).is_some()
}

/// This program once more, in a network of its own with only a loopback; arguments are to be added.
///
/// # Errors
/// [`Error::Io`] if the program cannot be found.
pub fn again() -> Result<Command, Error> {
    let program =
        std::env::current_exe().map_err(Error::io("find the running program", "/proc/self/exe"))?;
    let mut command = Command::new("unshare");
    // `ip netns` keeps names below /run, which other networks must not see. Links are told of by a /sys of their own,
    // which gets the control groups back. The first process stays, to reap those whose parent is gone.
    let prepare = "mkdir -p /run/netns && mount -t tmpfs none /run/netns \
                   && mkdir /run/netns/groups && mount --rbind /sys/fs/cgroup /run/netns/groups \
                   && mount -t sysfs none /sys && mount --rbind /run/netns/groups /sys/fs/cgroup \
                   && umount -l /run/netns/groups && rmdir /run/netns/groups \
                   && ip link set lo up && \"$@\"; exit $?";
    command
        .args(["--net", "--mount", "--pid", "--mount-proc"])
        .args(["--fork", "--kill-child", "sh", "-c", prepare, "sh"])
        .arg(program)
        .env(INSIDE, "1");
    Ok(command)
}

/// Like [`again`], but without a PID namespace: the command becomes the program, which receives signals itself, and
/// its children can clean up after it has been killed.
///
/// # Errors
/// [`Error::Io`] if the program cannot be found.
pub fn again_with_host_pids() -> Result<Command, Error> {
    let program =
        std::env::current_exe().map_err(Error::io("find the running program", "/proc/self/exe"))?;
    let prepare = "mkdir -p /run/netns && mount -t tmpfs none /run/netns \
                   && ip link set lo up && exec \"$@\"";
    let mut command = Command::new("unshare");
    command
        .args(["--net", "--mount", "sh", "-c", prepare, "sh"])
        .arg(program)
        .env(INSIDE, "1");
    Ok(command)
}

/// Makes a machine of a network of [`alone`], as nodes of clusters want one: with an address, a link `uplink` that leads
/// out, and no state of other nodes.
///
/// # Errors
/// [`Error::Network`] with what went wrong.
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

/// Runs lines of a shell script, each of which has to succeed, and returns what they print.
///
/// # Errors
/// [`Error::Network`] if one fails.
pub fn script(lines: &str) -> Result<String, Error> {
    stdout_of(Command::new("sh").args(["-ec", lines]))
}

/// Runs `work` in a thread within a network that `ip netns add` has made.
///
/// # Errors
/// [`Error::Io`] if there is no such network.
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
    let output = output(command, LIMIT)?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(text);
    }
    Err(Error::Network {
        output: text + &String::from_utf8_lossy(&output.stderr),
    })
}
