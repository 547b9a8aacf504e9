//! Loading seccomp filters.

#![expect(
    unsafe_code,
    reason = "the safe wrappers of this system call also set no_new_privs"
)]

use std::io;

use crate::check;

/// Adds a classic BPF program to the seccomp filters of the calling thread. Each instruction is a
/// `struct sock_filter` in little-endian order: code, two jump offsets, operand.
///
/// It does not set `no_new_privs`, so the thread needs either that flag or `CAP_SYS_ADMIN`.
///
/// # Errors
///
/// If the thread has neither, or the kernel rejects the program.
pub fn load(program: &[u64]) -> io::Result<()> {
    let instruction = |packed: &u64| {
        let [a, b, jt, jf, k @ ..] = packed.to_le_bytes();
        libc::sock_filter {
            code: u16::from_le_bytes([a, b]),
            jt,
            jf,
            k: u32::from_le_bytes(k),
        }
    };
    let mut instructions: Vec<_> = program.iter().map(instruction).collect();
    let program = libc::sock_fprog {
        len: u16::try_from(instructions.len()).map_err(|_| io::ErrorKind::InvalidInput)?,
        filter: instructions.as_mut_ptr(),
    };
    let (mode, flags) = (libc::SECCOMP_SET_MODE_FILTER, 0_u32);
    // SAFETY: the kernel reads `program` and `len` instructions, which outlive the call, and keeps a copy.
    check(unsafe { libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program) }).map(drop)
}
