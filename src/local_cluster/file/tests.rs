use super::*;

/// In the test files, it precedes a part of the message about its line.
const MARK: &str = "  # <- ";

fn plan_of(text: impl AsRef<[u8]>) -> Plan {
    let mut warnings = Warnings::default();
    let plan = parse(text.as_ref(), &mut warnings).unwrap();
    assert!(warnings.0.is_empty(), "{warnings:?}");
    plan
}

/// Asserts that the problems of a file are those that it marks, and returns whether it is accepted.
fn has_marked_problems(marked: &str) -> bool {
    let mut lines = Vec::new();
    let mut expected = Vec::new();
    for (number, line) in (1..).zip(marked.lines()) {
        let mut parts = line.split(MARK);
        lines.extend(parts.next());
        expected.extend(parts.map(|message| Problem::new(number, message)));
    }
    let mut warnings = Warnings::default();
    let parsed = parse(lines.join("\r\n").as_bytes(), &mut warnings);
    let found: Vec<&Problem> = warnings.0.iter().chain(parsed.as_ref().err()).collect();
    assert_eq!(found.len(), expected.len(), "{marked}\n{found:#?}");
    for (found, expected) in found.iter().zip(expected) {
        let is_expected = found.line == expected.line && found.message.contains(&expected.message);
        assert!(is_expected, "{marked}\n{found}");
    }
    parsed.is_ok()
}

#[test]
fn a_mistake_is_reported_with_its_line() {
    for case in include_str!("tests/mistakes.txt").split("\n\n") {
        assert!(!has_marked_problems(case), "{case}");
    }
}

#[test]
fn what_has_no_effect_is_named_once_with_its_line() {
    assert!(has_marked_problems(include_str!("tests/warnings.txt")));
}

#[test]
fn every_spelling_gives_the_same_cluster() {
    let plain = "nodes:\n- cpus: 1\n  labels:\n    v: '1.10'\n- role: worker\n  cpus: 2\n  labels:\n    v: '1.10'\n";
    let expected = plan_of(plain);
    assert_eq!(
        expected.nodes[1].arguments,
        ["--kubelet-arg=node-labels=v=1.10"]
    );
    for text in [
        &format!("\u{feff}{}", plain.replace('\n', " # remark\r\n")),
        &format!("%YAML 1.1\n---\n{plain}...\n---\n"),
        "nodes:\n- &first {cpus: 1, labels: {v: 1.10}}\n- {role: worker, cpus: 2, <<: *first}",
        "x-a: &a {cpus: 1, labels: {v: 1.10}}\nx-b: &b {cpus: 2, role: worker}\nnodes: [{<<: [*b, *a]}, *a]",
    ] {
        assert_eq!(plan_of(text), expected, "{text}");
    }
    let with_mark = format!("\u{feff}{plain}");
    let wide: Vec<u8> = with_mark
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    assert_eq!(plan_of(wide), expected);
}

#[test]
fn patches_apply_to_the_nodes_and_in_the_order_of_kind() {
    let plan = plan_of(
        r"
kubeadmConfigPatches:
- '{kind: InitConfiguration, nodeRegistration: {taints: [], kubeletExtraArgs: {max-pods: 10}}}'
- '{kind: KubeletConfiguration, maxPods: 20}'
- '{kind: ClusterConfiguration, apiServer: {extraArgs: {event-ttl: 1h}}}'
nodes:
- kubeadmConfigPatchesJSON6902:
  - kind: ClusterConfiguration
    patch: '[{op: add, path: /apiServer/extraArgs/-, value: {name: event-ttl, value: 2h}}]'
- role: worker
  kubeadmConfigPatches:
  - '{kind: JoinConfiguration, nodeRegistration: {kubeletExtraArgs: [{name: max-pods, value: 30}]}}'
- role: control-plane
",
    );
    let taint =
        "--kubelet-arg=register-with-taints=node-role.kubernetes.io/control-plane:NoSchedule";
    assert_eq!(plan.arguments, ["--kube-apiserver-arg=event-ttl=2h"]);
    assert_eq!(plan.nodes[0].arguments, ["--kubelet-arg=max-pods=10"]);
    assert_eq!(
        plan.nodes[1].arguments,
        ["--kubelet-arg=max-pods=20", taint]
    );
    assert_eq!(plan.nodes[2].arguments, ["--kubelet-arg=max-pods=30"]);
    assert_eq!(plan.node_arguments, ["--kubelet-arg=max-pods=20"]);
}

#[test]
fn the_registry_field_means_what_the_flags_do() {
    use clap::{Args as _, FromArgMatches as _};

    for (value, words) in [
        ("false", "create"),
        ("true", "create --registry"),
        ("5005", "create --registry --registry-port=5005"),
        ("localhost:5000", "create --use-registry=localhost:5000"),
    ] {
        let command = RegistryFlags::augment_args(clap::Command::new("create"));
        let matches = command.try_get_matches_from(words.split(' ')).unwrap();
        let expected = RegistryFlags::from_arg_matches(&matches).unwrap();
        assert_eq!(plan_of(format!("registry: {value}")).registry, expected);
    }
}

#[test]
fn a_registry_on_the_host_is_tried_before_its_container() {
    let text = r#"
containerdConfigPatches:
- |
  [plugins.cri.registry.mirrors."localhost:5005"]
  endpoint = ["http://images:5000"]
"#;
    let plan = parse(text.as_bytes(), &mut Warnings::default()).unwrap();
    assert_eq!(
        plan.mirrors["localhost:5005"],
        ["http://localhost:5005", "http://images:5000"]
    );
}

#[test]
fn a_guard_in_the_kubelets_own_file_is_not_dropped() {
    let config = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        config.path(),
        "kind: KubeletConfiguration\nimagePullCredentialsVerificationPolicy: AlwaysVerify\n",
    )
    .unwrap();
    let text = format!(
        "flags: ['--kubelet-arg=config={}']",
        config.path().display()
    );
    let problem = parse(text.as_bytes(), &mut Warnings::default()).unwrap_err();
    assert!(
        problem.message.contains("protection of imagePull"),
        "{problem}"
    );
}

#[test]
fn a_file_cannot_exhaust_the_memory_or_the_stack() {
    let doubling = format!("- &a [x]\n{}", "- &a [*a, *a]\n".repeat(60));
    for (text, expected) in [(doubling, "too much"), ("[".repeat(200), "too deeply")] {
        let problem = parse(text.as_bytes(), &mut Warnings::default()).unwrap_err();
        assert!(problem.message.contains(expected), "{problem}");
    }
}
