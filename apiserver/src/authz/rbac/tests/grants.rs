use super::*;

#[test]
fn rules_cover_rules() {
    let rules = |values: &[Value]| -> Vec<Rule> { values.iter().map(Rule::of).collect() };
    let covers =
        |held: &[Value], wanted: &[Value]| uncovered(&rules(held), &rules(wanted)).is_empty();
    let pods = rule(&[""], &["pods"], &["get", "list"]);
    assert!(covers(
        &[rule(&["*"], &["*"], &["*"])],
        std::slice::from_ref(&pods)
    ));
    // Several rules can cover one together.
    let halves = [
        rule(&[""], &["pods"], &["get"]),
        rule(&[""], &["pods"], &["list"]),
    ];
    assert!(covers(&halves, std::slice::from_ref(&pods)));
    assert!(!covers(&halves[..1], std::slice::from_ref(&pods)));
    assert!(!covers(
        std::slice::from_ref(&pods),
        &[rule(&["*"], &["pods"], &["get"])]
    ));
    assert!(covers(
        &[rule(&[""], &["*/log"], &["get"])],
        &[rule(&[""], &["pods/log"], &["get"])]
    ));
    assert!(!covers(
        &[rule(&[""], &["*/log"], &["get"])],
        &[rule(&[""], &["pods"], &["get"])]
    ));
    let mut named = pods.clone();
    named["resourceNames"] = json!(["a"]);
    assert!(covers(
        std::slice::from_ref(&pods),
        std::slice::from_ref(&named)
    ));
    assert!(!covers(
        std::slice::from_ref(&named),
        std::slice::from_ref(&pods)
    ));
    let url = |url: &str| json!({"nonResourceURLs": [url], "verbs": ["get"]});
    assert!(covers(&[url("/a/*")], &[url("/a/b")]));
    assert!(covers(&[url("/a/*")], &[url("/a/*")]));
    assert!(!covers(&[url("/a/b")], &[url("/a/*")]));
    assert!(covers(&[], &[]));
    assert!(covers(&[], &[json!({"verbs": ["get"]})]));
}

#[test]
fn compaction_joins_the_verbs_of_one_resource() {
    let rules: Vec<Rule> = [
        rule(&[""], &["pods"], &["get"]),
        rule(&[""], &["pods", "services"], &["get"]),
        rule(&[""], &["pods"], &["list"]),
    ]
    .iter()
    .map(Rule::of)
    .collect();
    let compact: Vec<String> = compacted(&rules).iter().map(Rule::compact).collect();
    assert_eq!(
        compact,
        [
            "{APIGroups:[\"\"], Resources:[\"pods\"], Verbs:[\"get\" \"list\"]}",
            "{APIGroups:[\"\"], Resources:[\"pods\" \"services\"], Verbs:[\"get\"]}",
        ]
    );
}

#[test]
fn users_cannot_grant_permissions_they_lack() {
    let mut rules = cluster();
    let jane = user("jane", &["a", "b"]);
    rules.put(
        "ClusterRoleBinding",
        "",
        "a",
        &binding("ClusterRole", "reader", &[("User", "", "jane")]),
    );
    let wanted = [
        rule(&[""], &["pods"], &["get", "delete", "create"]),
        json!({"nonResourceURLs": ["/metrics"], "verbs": ["get"]}),
    ];
    let why = confirm(&rules, &jane, "dev", &wanted.each_ref().map(Rule::of))
        .unwrap_err()
        .to_string();
    assert_eq!(
        why,
        "user \"jane\" (groups=[\"a\" \"b\"]) is attempting to grant RBAC permissions not currently held:\n\
         {APIGroups:[\"\"], Resources:[\"pods\"], Verbs:[\"delete\" \"create\"]}\n\
         {NonResourceURLs:[\"/metrics\"], Verbs:[\"get\"]}"
    );
    let held = [Rule::of(&rule(&[""], &["pods"], &["get"]))];
    confirm(&rules, &jane, "dev", &held).unwrap();
    rules.put(
        "ClusterRoleBinding",
        "",
        "b",
        &binding("ClusterRole", "gone", &[("User", "", "jane")]),
    );
    let why = confirm(&rules, &jane, "dev", &wanted.each_ref().map(Rule::of))
        .unwrap_err()
        .to_string();
    assert!(why.ends_with(
        "; resolution errors: [clusterrole.rbac.authorization.k8s.io \"gone\" not found]"
    ));
}

#[test]
fn writers_of_roles_and_bindings_are_checked() {
    let mut rules = cluster();
    let jane = user("jane", &[]);
    let writer = |rules: &Rules, check: &dyn Fn(Writer<'_>) -> Result<(), EscalationError>| {
        check(Writer {
            rules,
            authorizer: rules,
            user: &jane,
        })
    };
    let secrets = role(&[rule(&[""], &["secrets"], &["get"])]);
    let rejected = writer(&rules, &|writer| writer.role("dev", "", &secrets, None));
    assert!(matches!(rejected, Err(EscalationError::Forbidden(_))));
    let missing = binding("ClusterRole", "gone", &[]);
    let rejected = writer(&rules, &|writer| writer.binding("dev", &missing));
    let text = "clusterrole.rbac.authorization.k8s.io \"gone\" not found";
    assert_eq!(rejected, Err(EscalationError::NoRole(text.into())));
    let readers = binding("ClusterRole", "reader", &[]);
    let rejected = writer(&rules, &|writer| writer.binding("", &readers));
    assert!(matches!(rejected, Err(EscalationError::Forbidden(_))));

    // Superusers, and users with `bind` and `escalate`, skip the check.
    let of_rbac = rule(
        &["rbac.authorization.k8s.io"],
        &["*"],
        &["bind", "escalate"],
    );
    rules.put("ClusterRole", "", "granter", &role(&[of_rbac]));
    rules.put(
        "RoleBinding",
        "dev",
        "g",
        &binding("ClusterRole", "granter", &[("User", "", "jane")]),
    );
    writer(&rules, &|writer| writer.role("dev", "", &secrets, None)).unwrap();
    writer(&rules, &|writer| writer.binding("dev", &readers)).unwrap();
    writer(&rules, &|writer| writer.binding("", &readers)).unwrap_err();
    let root = user("root", &["system:masters"]);
    let master = Writer {
        rules: &rules,
        authorizer: &rules,
        user: &root,
    };
    master.binding("", &readers).unwrap();
    master.role("", "x", &secrets, None).unwrap();
}

#[test]
fn aggregation_rules_require_all_permissions() {
    let rules = cluster();
    let jane = user("jane", &[]);
    let writer = Writer {
        rules: &rules,
        authorizer: &rules,
        user: &jane,
    };
    let aggregated = json!({"aggregationRule": {"clusterRoleSelectors": [{}]}});
    let rejected = writer.role("", "x", &aggregated, None);
    let why = "must have cluster-admin privileges to use the aggregationRule";
    assert_eq!(rejected, Err(EscalationError::Forbidden(why.into())));
    assert!(writer.role("", "x", &role(&[]), Some(&aggregated)).is_err());
    writer
        .role("", "x", &json!({"aggregationRule": {}}), None)
        .unwrap();
}

#[test]
fn detects_updates_of_only_gc_fields() {
    use crate::authz::rbac::escalation::changes_only_gc_fields;
    let old = json!({"metadata": {"name": "a", "finalizers": ["x"]}, "rules": [1]});
    let collected = json!({"metadata": {"name": "a", "ownerReferences": [{}], "managedFields": [{}]}, "rules": [1]});
    assert!(changes_only_gc_fields(&collected, &old));
    let mut changed = collected.clone();
    changed["rules"] = json!([2]);
    assert!(!changes_only_gc_fields(&changed, &old));
    changed = collected;
    changed["metadata"]["labels"] = json!({"a": "b"});
    assert!(!changes_only_gc_fields(&changed, &old));
    assert!(!changes_only_gc_fields(&json!(7), &json!(7)));
}

#[test]
fn rejects_rules_with_too_many_combinations() {
    let many: Vec<String> = (0..3000).map(|number| format!("x{number}")).collect();
    let big = json!({"apiGroups": many, "resources": many, "verbs": many, "resourceNames": many});
    let big = [Rule::of(&big)];
    let jane = user("jane", &[]);
    let why = confirm(&cluster(), &jane, "dev", &big)
        .unwrap_err()
        .to_string();
    assert!(
        why.starts_with("too many rules to compare: 81000000000000 "),
        "{why}"
    );
    // A user with all permissions can grant any.
    let mut rules = cluster();
    rules.put(
        "ClusterRole",
        "",
        "all",
        &role(&Rule::all().map(|rule| rule.to_value())),
    );
    rules.put(
        "ClusterRoleBinding",
        "",
        "all",
        &binding("ClusterRole", "all", &[("User", "", "jane")]),
    );
    confirm(&rules, &jane, "dev", &big).unwrap();
    // A rule with both resource names and URLs is split.
    let mixed = json!({"nonResourceURLs": ["/a"], "resourceNames": ["n"], "verbs": ["get"]});
    let named = json!({"nonResourceURLs": ["*"], "resourceNames": ["n"], "verbs": ["*"]});
    assert_eq!(uncovered(&[Rule::of(&named)], &[Rule::of(&mixed)]).len(), 1);
}
