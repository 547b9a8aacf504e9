//! Classic BPF generation for seccomp. `seccompiler` handles one ABI and two actions per filter, and libseccomp is a C
//! library that the build would depend on.
//!
//! ```text
//! for each ABI:   if arch == ABI:
//!                     for each range of numbers, ascending:   if number <= its end: its checks, which all return
//! kill the process
//! ```

use std::collections::BTreeMap;

use super::Error;
use super::architecture::Architecture;

/// Instructions, each a `struct sock_filter` in little-endian order.
pub(super) type Program = Vec<u64>;

/// A comparison of one argument of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Comparison {
    pub(super) index: u8,
    pub(super) operator: Operator,
    /// Applied to the argument first.
    pub(super) mask: u64,
    pub(super) value: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operator {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// A `SECCOMP_RET_*` value, returned if all comparisons hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Case {
    pub(super) comparisons: Vec<Comparison>,
    pub(super) action: u32,
}

/// The actions for the system calls of one ABI.
#[derive(Debug)]
pub(super) struct Table {
    pub(super) architecture: Architecture,
    /// By number; the first case that matches decides.
    pub(super) calls: BTreeMap<u32, Vec<Case>>,
    /// The action for everything else up to `newest`, and for listed calls without a matching case.
    pub(super) default: u32,
    /// Numbers above this one that are not listed fail with `ENOSYS`.
    pub(super) newest: u32,
}

pub(super) const ENOSYS: u32 = libc::SECCOMP_RET_ERRNO | libc::ENOSYS.cast_unsigned();

const LOAD: u16 = 0x20;
const AND: u16 = 0x54;
const JUMP: u16 = 0x05;
const JUMP_IF_EQUAL: u16 = 0x15;
const JUMP_IF_GREATER: u16 = 0x25;
const RETURN: u16 = 0x06;

/// Offsets in `struct seccomp_data`.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const ARGUMENTS: u32 = 16;

/// The kernel's `BPF_MAXINSNS`.
const LENGTH_MAX: usize = 4096;

/// Compiles the tables into one filter.
pub(super) fn compile(tables: &[Table]) -> Result<Program, Error> {
    let mut program = vec![statement(LOAD, ARCHITECTURE)];
    for table in tables {
        let body = dispatch(table);
        program.push(jump(JUMP_IF_EQUAL, table.architecture.audit(), 1, 0));
        program.push(statement(JUMP, body.len() as u32));
        program.extend(body);
    }
    program.push(statement(RETURN, libc::SECCOMP_RET_KILL_PROCESS));
    match program.len() {
        ..=LENGTH_MAX => Ok(program),
        length => Err(Error::TooLong {
            length,
            most: LENGTH_MAX,
        }),
    }
}

fn dispatch(table: &Table) -> Program {
    // Each range is its last number and its code. Neighbours with the same code are merged.
    let mut ranges: Vec<(u32, Program)> = Vec::new();
    let mut extend_to = |end: u32, code: Program| match ranges.last_mut() {
        Some((last, _)) if *last >= end => {}
        Some((last, same)) if *same == code => *last = end,
        _ => ranges.push((end, code)),
    };
    let unlisted = |end: u32| {
        [(end.min(table.newest), table.default), (end, ENOSYS)]
            .map(|(end, action)| (end, vec![statement(RETURN, action)]))
    };
    for (number, cases) in &table.calls {
        for (end, code) in number.checked_sub(1).into_iter().flat_map(unlisted) {
            extend_to(end, code);
        }
        extend_to(*number, decide(table, cases));
    }
    for (end, code) in unlisted(u32::MAX) {
        extend_to(end, code);
    }
    let mut program = vec![statement(LOAD, NUMBER)];
    for (end, code) in ranges {
        match u8::try_from(code.len()) {
            _ if end == u32::MAX => {}
            Ok(length) => program.push(jump(JUMP_IF_GREATER, end, length, 0)),
            Err(_) => program.extend([
                jump(JUMP_IF_GREATER, end, 0, 1),
                statement(JUMP, code.len() as u32),
            ]),
        }
        program.extend(code);
    }
    program
}

/// The code for one call.
fn decide(table: &Table, cases: &[Case]) -> Program {
    let mut program = Vec::new();
    for case in cases {
        // Built from the end, so that each comparison knows how far away the next case is.
        let mut code = vec![statement(RETURN, case.action)];
        for comparison in &case.comparisons {
            let check = compare(comparison, table.architecture, code.len() as u8);
            code = [check, code].concat();
        }
        program.extend(code);
        if case.comparisons.is_empty() {
            return program;
        }
    }
    program.push(statement(RETURN, table.default));
    program
}

/// Falls through if the comparison holds, and otherwise skips `skip` more instructions.
fn compare(comparison: &Comparison, architecture: Architecture, skip: u8) -> Program {
    let target = |holds: bool| if holds { 0 } else { skip };
    let [less, equal, greater] = match comparison.operator {
        Operator::Equal => [false, true, false],
        Operator::NotEqual => [true, false, true],
        Operator::Less => [true, false, false],
        Operator::LessOrEqual => [true, true, false],
        Operator::Greater => [false, false, true],
        Operator::GreaterOrEqual => [false, true, true],
    }
    .map(target);
    // Compares one half of the argument; `after` more instructions of this comparison follow.
    let half = |shift: u32, equal: u8, after: u8| {
        let offset = ARGUMENTS + 8 * u32::from(comparison.index) + shift / 8;
        let value = (comparison.value >> shift) as u32;
        vec![
            statement(LOAD, offset),
            statement(AND, (comparison.mask >> shift) as u32),
            jump(JUMP_IF_GREATER, value, 1 + after + greater, 0),
            jump(JUMP_IF_EQUAL, value, equal, after + less),
        ]
    };
    let low = half(0, equal, 0);
    match architecture.is_64_bit() {
        true => [half(32, 0, low.len() as u8), low].concat(),
        false => low,
    }
}

fn statement(code: u16, operand: u32) -> u64 {
    jump(code, operand, 0, 0)
}

fn jump(code: u16, operand: u32, if_true: u8, if_false: u8) -> u64 {
    let ([a, b], [c, d, e, f]) = (code.to_le_bytes(), operand.to_le_bytes());
    u64::from_le_bytes([a, b, if_true, if_false, c, d, e, f])
}
