//! The seccomp filter of [`crate::confine`]: what a network server on tokio, jemalloc and glibc needs.

use super::{Architecture, Condition, Error, Profile, Program, Rule, compile};

/// Allowed with any arguments. None of them takes a path.
const CALLS: &str = "accept4 bind brk clock_getres clock_gettime clock_nanosleep close connect epoll_create1 epoll_ctl
    epoll_pwait epoll_pwait2 epoll_wait eventfd2 exit exit_group futex getcpu getpeername getpid getrandom getsockname
    getsockopt gettid gettimeofday madvise mremap munmap nanosleep poll ppoll read readv recvfrom recvmsg
    restart_syscall rseq rt_sigaction rt_sigprocmask rt_sigreturn sched_getaffinity sched_yield sendmsg sendto
    set_robust_list setsockopt shutdown sigaltstack write writev";

/// The filter for the process `pid`. Other calls fail with `EPERM`.
pub(crate) fn filter(pid: u32) -> Result<Program, Error> {
    let masked = |names, index, mask: i32, value: i32| Rule {
        args: Some(vec![Condition {
            index,
            value: mask.cast_unsigned().into(),
            value_two: value.cast_unsigned().into(),
            op: "SCMP_CMP_MASKED_EQ".to_owned(),
        }]),
        ..allow(names)
    };
    let equal = |names, index, value| masked(names, index, -1, value);
    let mut syscalls = vec![
        allow(CALLS),
        equal("socket", 0, libc::AF_INET),
        equal("socket", 0, libc::AF_INET6),
        // For tokio's signal driver. Unlike a datagram socket, it cannot reach another address.
        masked("socketpair", 1, 0xf, libc::SOCK_STREAM),
        masked("mmap mprotect", 2, libc::PROT_EXEC, 0),
        masked("clone", 0, libc::CLONE_THREAD, libc::CLONE_THREAD),
        // A filter cannot read its flags. glibc falls back to `clone`.
        Rule {
            action: "SCMP_ACT_ERRNO".to_owned(),
            errno_ret: Some(libc::ENOSYS.cast_unsigned()),
            ..allow("clone3")
        },
        equal("tgkill", 0, pid.cast_signed()),
        equal("prctl", 0, libc::PR_SET_NAME),
        equal("prlimit64", 0, 0),
        equal("ioctl", 1, libc::FIONBIO as i32),
    ];
    let commands = [
        libc::F_DUPFD_CLOEXEC,
        libc::F_GETFD,
        libc::F_GETFL,
        libc::F_SETFL,
    ];
    syscalls.extend(commands.map(|command| equal("fcntl", 1, command)));
    let profile = Profile {
        default_action: "SCMP_ACT_ERRNO".to_owned(),
        syscalls,
        ..Profile::default()
    };
    compile(&profile, Architecture::of_host()?)
}

fn allow(names: &str) -> Rule {
    Rule {
        names: names.split_whitespace().map(str::to_owned).collect(),
        action: "SCMP_ACT_ALLOW".to_owned(),
        ..Rule::default()
    }
}
