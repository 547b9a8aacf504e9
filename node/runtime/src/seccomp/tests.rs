use proto::cri::security_profile::ProfileType;
use proto::cri::{LinuxContainerSecurityContext, SecurityProfile};
use serde_json::{Value, json};

use super::architecture::Architecture::{self, Aarch64, Arm, X86, X86_64};
use super::bpf::ENOSYS;
use super::{compile, default, filters};

const ALLOW: u32 = libc::SECCOMP_RET_ALLOW;
const EPERM: u32 = libc::SECCOMP_RET_ERRNO | 1;
const KILL: u32 = libc::SECCOMP_RET_KILL_PROCESS;

/// Runs a filter as the kernel does.
fn run(program: &[u64], architecture: Architecture, number: u32, arguments: &[u64]) -> u32 {
    let mut data = vec![number, architecture.audit(), 0, 0];
    data.extend(
        arguments
            .iter()
            .flat_map(|it| [*it as u32, (it >> 32) as u32]),
    );
    data.resize(16, 0);
    let (mut next, mut value) = (0, 0);
    loop {
        let [code, _, if_true, if_false, operand @ ..] = program[next].to_le_bytes();
        let operand = u32::from_le_bytes(operand);
        let branch = |holds: bool| usize::from(if holds { if_true } else { if_false });
        next += 1;
        match code {
            0x20 => value = data[operand as usize / 4],
            0x54 => value &= operand,
            0x05 => next += operand as usize,
            0x15 => next += branch(value == operand),
            0x25 => next += branch(value > operand),
            0x06 => return operand,
            _ => panic!("unknown instruction {code:#x}"),
        }
    }
}

fn call(program: &[u64], architecture: Architecture, name: &str, arguments: &[u64]) -> u32 {
    let number = architecture.number(name).expect(name);
    run(program, architecture, number, arguments)
}

fn for_x86(profile: Value) -> Result<Vec<u64>, super::Error> {
    compile(&serde_json::from_value(profile).unwrap(), [X86_64, X86])
}

#[test]
fn the_default_profile_covers_both_abis_of_a_machine() {
    for abis in [[X86_64, X86], [Aarch64, Arm]] {
        let program = compile(&default::profile(0), abis).unwrap();
        assert_eq!(call(&program, abis[0], "newfstatat", &[]), ALLOW);
        assert_eq!(call(&program, abis[1], "mmap2", &[]), ALLOW);
        for abi in abis {
            for (name, argument, expected) in [
                ("read", 0, ALLOW),
                ("getxattrat", 0, ALLOW),
                ("mount", 0, EPERM),
                ("clone", 0x11, ALLOW),
                ("clone", 0x1000_0011, EPERM),
                ("clone3", 0, ENOSYS),
                ("socket", 2, ALLOW),
                ("socket", 40, EPERM),
                ("socket", (1 << 32) + 38, EPERM),
            ] {
                let action = call(&program, abi, name, &[argument]);
                assert_eq!(action, expected, "{abi:?} {name}({argument:#x})");
            }
            assert_eq!(run(&program, abi, 600, &[]), ENOSYS);
        }
    }
    let program = compile(&default::profile(u64::MAX), [Aarch64, Arm]).unwrap();
    assert_eq!(call(&program, Arm, "set_tls", &[]), ALLOW);
    assert_eq!(call(&program, Aarch64, "clone3", &[]), ALLOW);
    assert_eq!(call(&program, X86, "read", &[]), KILL);
}

#[test]
fn every_call_of_the_default_profile_exists_in_some_abi() {
    let rules = default::profile(u64::MAX).syscalls;
    for name in rules.iter().flat_map(|rule| &rule.names) {
        let numbers = [X86_64, X86, Aarch64, Arm].map(|abi| abi.number(name));
        assert!(numbers.iter().any(Option::is_some), "{name}");
    }
}

#[test]
fn comparisons_use_all_64_bits() {
    type Holds = fn(&u64, &u64) -> bool;
    let operators: [(&str, Holds); 7] = [
        ("EQ", u64::eq),
        ("NE", u64::ne),
        ("LT", u64::lt),
        ("LE", u64::le),
        ("GT", u64::gt),
        ("GE", u64::ge),
        ("MASKED_EQ", |argument, mask| argument & mask == *mask),
    ];
    let numbers = || (0..9).map(|it: u64| ((it / 3) << 32) + it % 3);
    for (operator, holds) in operators {
        for value in numbers() {
            let args = json!([
                {"index": 2, "op": format!("SCMP_CMP_{operator}"), "value": value, "valueTwo": value},
                {"index": 0, "op": "SCMP_CMP_EQ", "value": 7},
            ]);
            let rule = json!({"names": ["read"], "action": "SCMP_ACT_ERRNO", "args": args});
            let program = for_x86(json!({"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [rule]}));
            let program = program.unwrap();
            for argument in numbers() {
                let is_denied =
                    |first| call(&program, X86_64, "read", &[first, 0, argument]) == EPERM;
                let expected = (holds(&argument, &value), false);
                assert_eq!(
                    (is_denied(7), is_denied(8)),
                    expected,
                    "{argument} {operator} {value}"
                );
            }
        }
    }
}

#[test]
fn conditions_on_one_argument_are_alternatives() {
    let args = (0..100).map(|value| json!({"index": 0, "op": "SCMP_CMP_EQ", "value": 2 * value}));
    let program = for_x86(json!({"defaultAction": "SCMP_ACT_ERRNO", "syscalls": [
        {"names": ["ioctl"], "action": "SCMP_ACT_ALLOW", "args": args.collect::<Vec<_>>()},
        {"names": ["socket"], "action": "SCMP_ACT_ALLOW"},
    ]}));
    let program = program.unwrap();
    assert_eq!(call(&program, X86_64, "ioctl", &[198]), ALLOW);
    assert_eq!(call(&program, X86_64, "ioctl", &[199]), EPERM);
    assert_eq!(call(&program, X86_64, "socket", &[]), ALLOW);
    assert_eq!(call(&program, X86, "socket", &[]), KILL);
}

#[test]
fn a_denied_call_is_denied_through_every_abi() {
    let program = for_x86(json!({
        "defaultAction": "SCMP_ACT_ALLOW",
        "architectures": ["SCMP_ARCH_X86", "SCMP_ARCH_X32"],
        "syscalls": [{"names": ["bind", "shmget", "s390_runtime_instr"], "action": "SCMP_ACT_ERRNO"}],
    }));
    let program = program.unwrap();
    assert_eq!(call(&program, X86, "bind", &[]), EPERM);
    assert_eq!(call(&program, X86, "socketcall", &[2]), EPERM);
    assert_eq!(call(&program, X86, "socketcall", &[3]), ALLOW);
    assert_eq!(call(&program, X86, "ipc", &[(1 << 16) + 23]), EPERM);
    assert_eq!(run(&program, X86_64, 0x4000_0000 + 49, &[]), ENOSYS);
    assert_eq!(run(&program, X86_64, 600, &[]), ALLOW);
}

#[test]
fn only_unprivileged_containers_with_a_profile_are_filtered() {
    let mut context = LinuxContainerSecurityContext::default();
    assert!(filters(&context).unwrap().is_empty());
    context.seccomp = Some(SecurityProfile::default());
    assert_eq!(filters(&context).unwrap().len(), 1);
    context.privileged = true;
    assert!(filters(&context).unwrap().is_empty());
}

#[test]
fn a_missing_or_invalid_profile_is_an_error() {
    let context = LinuxContainerSecurityContext {
        seccomp: Some(SecurityProfile {
            profile_type: ProfileType::Localhost.into(),
            localhost_ref: "/does/not/exist.json".to_owned(),
        }),
        ..LinuxContainerSecurityContext::default()
    };
    let error = filters(&context).unwrap_err().to_string();
    let prefix = "failed to load seccomp profile /does/not/exist.json";
    assert!(error.starts_with(prefix), "{error}");
    let equal = |index, value| json!({"index": index, "op": "SCMP_CMP_EQ", "value": value});
    let too_many: Vec<_> = (0..1000).map(|value| equal(0, value)).collect();
    for (action, args, expected) in [
        ("SCMP_ACT_NOTIFY", vec![], "is not supported"),
        ("SCMP_ACT_LOG", vec![equal(6, 0)], "index 6 is out of range"),
        ("SCMP_ACT_LOG", too_many, "the kernel accepts 4096"),
    ] {
        let rule = json!({"names": ["read"], "action": action, "args": args});
        let error = for_x86(json!({"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [rule]}));
        assert!(
            error.unwrap_err().to_string().contains(expected),
            "{expected}"
        );
    }
}

#[test]
fn a_daemon_has_threads_and_ip_sockets_but_no_files_or_processes() {
    let (program, abi) = (
        super::daemon::filter(7).unwrap(),
        Architecture::of_host().unwrap()[0],
    );
    for (name, arguments, expected) in [
        ("socket", &[2_u64][..], ALLOW),
        ("socket", &[1], EPERM),
        ("socketpair", &[1, 2], EPERM),
        ("clone", &[0x1_0900], ALLOW),
        ("clone", &[0x11], EPERM),
        ("clone3", &[], ENOSYS),
        ("mmap", &[0, 4096, 3], ALLOW),
        ("mprotect", &[0, 4096, 5], EPERM),
        ("tgkill", &[7], ALLOW),
        ("tgkill", &[1], EPERM),
        ("kill", &[], EPERM),
        ("openat", &[], EPERM),
        ("execve", &[], EPERM),
        ("ptrace", &[], EPERM),
        ("unshare", &[], EPERM),
    ] {
        assert_eq!(call(&program, abi, name, arguments), expected, "{name}");
    }
}

#[test]
fn the_quota_filter_denies_only_changes_of_file_attributes() {
    let program = super::quota::filter().unwrap();
    for abi in Architecture::of_host().unwrap() {
        for (name, request, expected) in [
            ("ioctl", 0x401c_5820, EPERM),
            ("ioctl", 0x1_401c_5820, EPERM),
            ("ioctl", 0x4008_6602, EPERM),
            ("ioctl", 0x4004_6602, EPERM),
            ("file_setattr", 0, EPERM),
            ("ioctl", 0x801c_581f, ALLOW),
            ("mount", 0, ALLOW),
        ] {
            let action = call(&program, abi, name, &[3, request]);
            assert_eq!(action, expected, "{abi:?} {name}({request:#x})");
        }
    }
}
