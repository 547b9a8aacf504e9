//! The device controller of cgroup v2: an eBPF program that the kernel runs on every `open` and
//! `mknod` of a device node by a process in the cgroup.

#![expect(unsafe_code, reason = "bpf(2) has no safe wrapper")]

use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd as _, FromRawFd as _, OwnedFd, RawFd};
use std::path::Path;

use crate::context;

/// Permission to create a node, for [`Rule::access`].
pub const MKNOD: u8 = 1;
/// Permission to open a node for reading.
pub const READ: u8 = 2;
/// Permission to open a node for writing.
pub const WRITE: u8 = 4;

/// The type of a device node, with the kernel's numbering.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A block device.
    Block = 1,
    /// A character device.
    Character = 2,
}

/// One entry of an allow list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rule {
    /// The type of node.
    pub kind: Kind,
    /// The major number; `None` matches all.
    pub major: Option<u32>,
    /// The minor number; `None` matches all.
    pub minor: Option<u32>,
    /// A union of [`MKNOD`], [`READ`] and [`WRITE`].
    pub access: u8,
}

/// Denies processes in a v2 cgroup and its descendants every device access that no rule allows.
/// Filters of ancestors still apply. The filter lasts as long as the cgroup.
///
/// # Errors
///
/// If the kernel lacks `CONFIG_CGROUP_BPF`, or the caller lacks `CAP_SYS_ADMIN` in the initial user
/// namespace.
pub fn attach(cgroup: &Path, rules: &[Rule]) -> io::Result<()> {
    let directory = File::open(cgroup).map_err(|error| context("open", cgroup, error))?;
    let program = load(&compile(rules))
        .map_err(|error| context("load the device filter for", cgroup, error))?;
    let attributes = AttachAttributes {
        target: directory.as_raw_fd(),
        program: program.as_raw_fd(),
        attach_type: BPF_CGROUP_DEVICE,
        flags: BPF_F_ALLOW_MULTI,
    };
    // SAFETY: the struct is the prefix of `bpf_attr` for this command and holds no pointers.
    unsafe { bpf(BPF_PROG_ATTACH, &attributes) }
        .map(drop)
        .map_err(|error| context("attach the device filter to", cgroup, error))
}

const BPF_PROG_LOAD: libc::c_long = 5;
const BPF_PROG_ATTACH: libc::c_long = 8;
const BPF_PROG_TYPE_CGROUP_DEVICE: u32 = 15;
const BPF_CGROUP_DEVICE: u32 = 6;
const BPF_F_ALLOW_MULTI: u32 = 2;

// Opcodes. All operands are a register and an immediate, except for the load.
const LOAD_WORD: u8 = 0x61;
const AND: u8 = 0x54;
const SHIFT_RIGHT: u8 = 0x74;
const MOVE: u8 = 0xb7;
const JUMP_IF_NOT_EQUAL: u8 = 0x55;
const EXIT: u8 = 0x95;

const RESULT: u8 = 0;
const CONTEXT: u8 = 1;
const SCRATCH: u8 = 2;

// Offsets in `bpf_cgroup_dev_ctx`. The first word is `access << 16 | kind`.
const ACCESS_AND_KIND: i16 = 0;
const MAJOR: i16 = 4;
const MINOR: i16 = 8;

/// `struct bpf_insn`.
#[repr(C)]
#[derive(Clone, Copy)]
struct Instruction {
    opcode: u8,
    registers: u8,
    offset: i16,
    immediate: i32,
}

impl Instruction {
    fn new(opcode: u8, destination: u8, source: u8, offset: i16, immediate: u32) -> Self {
        Self {
            opcode,
            registers: match cfg!(target_endian = "little") {
                true => (source << 4) | destination,
                false => (destination << 4) | source,
            },
            offset,
            immediate: immediate.cast_signed(),
        }
    }
}

/// One block per rule, which returns 1 if all its comparisons hold and otherwise jumps to the next block. Every
/// comparison reloads its operand, so the verifier never finds a block unreachable.
fn compile(rules: &[Rule]) -> Vec<Instruction> {
    let load = |offset| Instruction::new(LOAD_WORD, SCRATCH, CONTEXT, offset, 0);
    let apply = |opcode, operand| Instruction::new(opcode, SCRATCH, 0, 0, operand);
    let verdict = |allow| {
        [
            Instruction::new(MOVE, RESULT, 0, 0, allow),
            Instruction::new(EXIT, 0, 0, 0, 0),
        ]
    };
    let mut program = Vec::new();
    for rule in rules {
        let mut block = vec![
            load(ACCESS_AND_KIND),
            apply(AND, 0xffff),
            apply(JUMP_IF_NOT_EQUAL, rule.kind as u32),
            load(ACCESS_AND_KIND),
            apply(SHIFT_RIGHT, 16),
            apply(AND, !u32::from(rule.access)),
            apply(JUMP_IF_NOT_EQUAL, 0),
        ];
        for (offset, number) in [(MAJOR, rule.major), (MINOR, rule.minor)] {
            if let Some(number) = number {
                block.extend([load(offset), apply(JUMP_IF_NOT_EQUAL, number)]);
            }
        }
        block.extend(verdict(1));
        for (instruction, remaining) in block.iter_mut().rev().zip(0..) {
            if instruction.opcode == JUMP_IF_NOT_EQUAL {
                instruction.offset = remaining;
            }
        }
        program.extend(block);
    }
    program.extend(verdict(0));
    program
}

#[repr(C)]
struct LoadAttributes {
    program_type: u32,
    count: u32,
    instructions: u64,
    license: u64,
}

#[repr(C)]
struct AttachAttributes {
    target: RawFd,
    program: RawFd,
    attach_type: u32,
    flags: u32,
}

fn load(program: &[Instruction]) -> io::Result<OwnedFd> {
    let attributes = LoadAttributes {
        program_type: BPF_PROG_TYPE_CGROUP_DEVICE,
        count: u32::try_from(program.len()).map_err(io::Error::other)?,
        instructions: program.as_ptr().expose_provenance() as u64,
        license: c"Apache-2.0".as_ptr().expose_provenance() as u64,
    };
    loop {
        // SAFETY: the struct is the prefix of `bpf_attr` for this command. It points to `count`
        // instructions and to a C string, which outlive the call and which the kernel only reads.
        match unsafe { bpf(BPF_PROG_LOAD, &attributes) } {
            // SAFETY: the command returns a new close-on-exec descriptor that nothing else owns.
            Ok(descriptor) => return Ok(unsafe { OwnedFd::from_raw_fd(descriptor) }),
            // The verifier gives up with EAGAIN when a signal is pending.
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
    }
}

/// # Safety
///
/// `T` must be a prefix of `bpf_attr` for `command`, without padding, and its pointers must be valid.
/// The command must not write to it.
unsafe fn bpf<T>(command: libc::c_long, attributes: &T) -> io::Result<RawFd> {
    let pointer = std::ptr::from_ref(attributes);
    // SAFETY: the kernel reads exactly `size_of::<T>()` bytes and takes the rest as zero.
    let result = unsafe { libc::syscall(libc::SYS_bpf, command, pointer, size_of::<T>()) };
    crate::check(result).map(|descriptor| descriptor as RawFd)
}

#[cfg(test)]
mod tests;
