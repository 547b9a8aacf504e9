//! The system call ABIs that a machine can run, and their system call numbers.

use super::Error;

/// A system call ABI.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Architecture {
    X86_64,
    X86,
    Aarch64,
    Arm,
}

/// The start of the numbers that 32-bit ARM uses for its private calls.
pub(super) const ARM_PRIVATE: u32 = 0xf_0000;

/// The calls behind x86's `socketcall`, numbered from 1.
const SOCKETCALL: &str = "socket bind connect listen accept getsockname getpeername socketpair send
    recv sendto recvfrom shutdown setsockopt getsockopt sendmsg recvmsg accept4 recvmmsg sendmmsg";

/// The calls behind x86's `ipc`.
const IPC: [(&str, u64); 12] = [
    ("semop", 1),
    ("semget", 2),
    ("semctl", 3),
    ("semtimedop", 4),
    ("msgsnd", 11),
    ("msgrcv", 12),
    ("msgget", 13),
    ("msgctl", 14),
    ("shmat", 21),
    ("shmdt", 22),
    ("shmget", 23),
    ("shmctl", 24),
];

impl Architecture {
    /// This machine's own ABI, and its 32-bit one.
    pub(super) fn of_host() -> Result<[Self; 2], Error> {
        match std::env::consts::ARCH {
            "x86_64" => Ok([Self::X86_64, Self::X86]),
            "aarch64" => Ok([Self::Aarch64, Self::Arm]),
            other => Err(Error::Architecture(other)),
        }
    }

    /// Its name in profiles.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::X86_64 => "SCMP_ARCH_X86_64",
            Self::X86 => "SCMP_ARCH_X86",
            Self::Aarch64 => "SCMP_ARCH_AARCH64",
            Self::Arm => "SCMP_ARCH_ARM",
        }
    }

    /// The `AUDIT_ARCH_*` value that a filter sees.
    pub(super) fn audit(self) -> u32 {
        match self {
            Self::X86_64 => 0xc000_003e,
            Self::X86 => 0x4000_0003,
            Self::Aarch64 => 0xc000_00b7,
            Self::Arm => 0x4000_0028,
        }
    }

    pub(super) fn is_64_bit(self) -> bool {
        matches!(self, Self::X86_64 | Self::Aarch64)
    }

    /// The number of a call; `None` if this ABI does not have it.
    pub(super) fn number(self, name: &str) -> Option<u32> {
        use syscalls::{aarch64, arm, x86, x86_64};
        let number = match (self, name) {
            // The table has these under other names than profiles do.
            (Self::Aarch64, "newfstatat") => aarch64::Sysno::fstatat.id(),
            (Self::Arm, "sync_file_range2") => arm::Sysno::arm_sync_file_range.id(),
            (Self::Arm, "breakpoint") => return Some(ARM_PRIVATE + 1),
            (Self::Arm, "cacheflush") => return Some(ARM_PRIVATE + 2),
            (Self::Arm, "set_tls") => return Some(ARM_PRIVATE + 5),
            (Self::Arm, "get_tls") => return Some(ARM_PRIVATE + 6),
            (Self::X86_64, _) => name.parse::<x86_64::Sysno>().ok()?.id(),
            (Self::X86, _) => name.parse::<x86::Sysno>().ok()?.id(),
            (Self::Aarch64, _) => name.parse::<aarch64::Sysno>().ok()?.id(),
            (Self::Arm, _) => name.parse::<arm::Sysno>().ok()?.id(),
        };
        number.try_into().ok()
    }

    /// The second way to make a call on x86: the number of a multiplexer, and the selector in the low
    /// 16 bits of its first argument.
    pub(super) fn multiplexed(self, name: &str) -> Option<(u32, u64)> {
        if self != Self::X86 {
            return None;
        }
        let find = |(known, selector): (&str, u64)| (known == name).then_some(selector);
        match SOCKETCALL.split_whitespace().zip(1..).find_map(find) {
            Some(selector) => Some((self.number("socketcall")?, selector)),
            None => self.number("ipc").zip(IPC.into_iter().find_map(find)),
        }
    }
}
