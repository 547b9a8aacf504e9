//! Turns off fault-around, by which the kernel maps the 15 neighbours of each page of a file that is used.
//!
//! Linux has a setting only for the whole machine. But it makes an exception for a mapping whose writes a userfaultfd
//! tracks, and since 6.7 that may be any mapping. Nothing is ever write-protected, so no fault waits for the descriptor.

use std::io;
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::sync::OnceLock;

use rustix::ioctl::{Opcode, Updater, ioctl, opcode};
use rustix::mm::{UserfaultfdFlags, userfaultfd};

/// `UFFD_USER_MODE_ONLY`: needs no privilege, and cannot hold up the kernel.
const USER_MODE_ONLY: UserfaultfdFlags = UserfaultfdFlags::from_bits_retain(1);
const VERSION: u64 = 0xAA;
const FEATURE_WP_ASYNC: u64 = 1 << 15;
const MODE_WP: u64 = 1 << 1;

/// `struct uffdio_api`: the version, the features, and room for the answer.
type Handshake = [u64; 3];
/// `struct uffdio_register`: the start, the length, the mode, and room for the answer.
type Registration = [u64; 4];
const HANDSHAKE: Opcode = opcode::read_write::<Handshake>(0xAA, 0x3F);
const REGISTER: Opcode = opcode::read_write::<Registration>(0xAA, 0);

/// Registrations end when it is closed.
static DESCRIPTOR: OnceLock<rustix::io::Result<OwnedFd>> = OnceLock::new();

/// From now on, a fault in this range maps only its own page.
pub(super) fn map_singly(range: &Range<usize>) -> io::Result<()> {
    let descriptor = DESCRIPTOR.get_or_init(open).as_ref().map_err(|it| *it)?;
    let mut registration = [range.start as u64, range.len() as u64, MODE_WP, 0];
    // SAFETY: the argument has the layout that the request names, and tracking changes no contents.
    unsafe {
        let request = Updater::<REGISTER, Registration>::new(&mut registration);
        Ok(ioctl(descriptor, request)?)
    }
}

fn open() -> rustix::io::Result<OwnedFd> {
    let mut handshake = [VERSION, FEATURE_WP_ASYNC, 0];
    // SAFETY: the descriptor stays in this module, which never resolves a fault with it. The argument has the layout
    // that the request names.
    unsafe {
        let descriptor = userfaultfd(UserfaultfdFlags::CLOEXEC | USER_MODE_ONLY)?;
        let request = Updater::<HANDSHAKE, Handshake>::new(&mut handshake);
        ioctl(&descriptor, request)?;
        Ok(descriptor)
    }
}
