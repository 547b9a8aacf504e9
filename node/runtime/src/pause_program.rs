//! The pause program: a static executable of about 200 bytes that serves as process 1 of a pod.
//!
//! This binary would cost each such process megabytes of relocated pages, and show it the host's libraries
//! (docs/adr/0028). It is machine code, since compiling it would need a second, freestanding link for each target:
//!
//! ```text
//! chdir("/");  ignore SIGCHLD, so that the kernel reaps orphans;  sleep for ever
//! ```

use std::io;

#[rustfmt::skip]
const X86_64: &[&[u8]] = &[
    &[0x6a, 0x2f],                   // push '/'
    &[0x48, 0x89, 0xe7],             // mov rdi, rsp
    &[0xb8, 80, 0, 0, 0],            // mov eax, SYS_chdir
    &[0x0f, 0x05],                   // syscall
    &[0x6a, 0, 0x6a, 0, 0x6a, 0],    // push 0 for sa_mask, sa_restorer and sa_flags
    &[0x6a, 1],                      // push SIG_IGN
    &[0xbf, 17, 0, 0, 0],            // mov edi, SIGCHLD
    &[0x48, 0x89, 0xe6],             // mov rsi, rsp
    &[0x31, 0xd2],                   // xor edx, edx
    &[0x41, 0xba, 8, 0, 0, 0],       // mov r10d, 8
    &[0xb8, 13, 0, 0, 0],            // mov eax, SYS_rt_sigaction
    &[0x0f, 0x05],                   // syscall
    &[0xb8, 34, 0, 0, 0],            // mov eax, SYS_pause
    &[0x0f, 0x05],                   // syscall
    &[0xeb, 0xf7],                   // jmp two instructions back
];

/// The same, with `chdir` (49), `rt_sigaction` (134) and `ppoll` (73).
#[rustfmt::skip]
const AARCH64: &[&[u8]] = &[
    &[0xe0, 0x05, 0x80, 0xd2], // mov x0, #47
    &[0xe0, 0x0f, 0x1f, 0xf8], // str x0, [sp, #-16]!
    &[0xe0, 0x03, 0x00, 0x91], // mov x0, sp
    &[0x28, 0x06, 0x80, 0xd2], // mov x8, #49
    &[0x01, 0x00, 0x00, 0xd4], // svc #0
    &[0x20, 0x00, 0x80, 0xd2], // mov x0, #1
    &[0xff, 0x7f, 0xbf, 0xa9], // stp xzr, xzr, [sp, #-16]!
    &[0xe0, 0x7f, 0xbf, 0xa9], // stp x0, xzr, [sp, #-16]!
    &[0x20, 0x02, 0x80, 0xd2], // mov x0, #17
    &[0xe1, 0x03, 0x00, 0x91], // mov x1, sp
    &[0x02, 0x00, 0x80, 0xd2], // mov x2, #0
    &[0x03, 0x01, 0x80, 0xd2], // mov x3, #8
    &[0xc8, 0x10, 0x80, 0xd2], // mov x8, #134
    &[0x01, 0x00, 0x00, 0xd4], // svc #0
    &[0x00, 0x00, 0x80, 0xd2], // mov x0, #0
    &[0x01, 0x00, 0x80, 0xd2], // mov x1, #0
    &[0x03, 0x00, 0x80, 0xd2], // mov x3, #0
    &[0x28, 0x09, 0x80, 0xd2], // mov x8, #73
    &[0x01, 0x00, 0x00, 0xd4], // svc #0
    &[0xfb, 0xff, 0xff, 0x17], // b #-20
];

const FILE_HEADER: u16 = 64;
const PROGRAM_HEADER: u16 = 56;

/// The program for this machine, as a position-independent ELF file.
pub(crate) fn executable() -> io::Result<Vec<u8>> {
    let (machine, code) = match std::env::consts::ARCH {
        "x86_64" => (libc::EM_X86_64, X86_64.concat()),
        "aarch64" => (libc::EM_AARCH64, AARCH64.concat()),
        _ => return Err(io::ErrorKind::Unsupported.into()),
    };
    let entry = u64::from(FILE_HEADER + 2 * PROGRAM_HEADER);
    let size = entry + code.len() as u64;
    // 64 bits, little endian, version 1.
    let mut file = b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0".to_vec();
    file.extend([libc::ET_DYN, machine].map(u16::to_le_bytes).concat());
    file.extend(libc::EV_CURRENT.to_le_bytes());
    // The entry point, and the offsets of the program headers and of no section headers.
    file.extend(
        [entry, FILE_HEADER.into(), 0]
            .map(u64::to_le_bytes)
            .concat(),
    );
    // No flags; then the sizes and numbers of the headers.
    file.extend(
        [0, 0, FILE_HEADER, PROGRAM_HEADER, 2, 0, 0, 0]
            .map(u16::to_le_bytes)
            .concat(),
    );
    for (kind, access, size) in [
        (libc::PT_LOAD, libc::PF_R | libc::PF_X, size),
        (libc::PT_GNU_STACK, libc::PF_R | libc::PF_W, 0),
    ] {
        file.extend([kind, access].map(u32::to_le_bytes).concat());
        // The offset, two addresses, the sizes in the file and in memory, and the alignment.
        file.extend([0, 0, 0, size, size, 4096].map(u64::to_le_bytes).concat());
    }
    file.extend(code);
    Ok(file)
}
