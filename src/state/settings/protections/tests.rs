use super::*;

fn flags(line: &str) -> Vec<RoleArg> {
    line.split_whitespace()
        .map(|it| it.parse().unwrap())
        .collect()
}

/// What the last of several starts adds to its flags, or why it stops.
fn kept(starts: &[&str]) -> String {
    let (last, earlier) = starts.split_last().unwrap();
    let earlier = earlier.iter();
    let protections = earlier.fold(Protections::default(), |all, it| all.with(&flags(it)));
    match protections.kept(&flags(last)) {
        Ok(kept) => Vec::from_iter(kept.iter().map(RoleArg::to_string)).join(" "),
        Err(lost) => lost.to_string(),
    }
}

#[test]
fn an_omitted_protection_is_kept_until_it_is_changed_or_given_up() {
    let first = "enable-admission-plugins=A enable-admission-plugins=B anonymous-auth=False audit-log-path=-";
    assert_eq!(
        kept(&[first, "", ""]),
        "anonymous-auth=False audit-log-path=- enable-admission-plugins=A,B"
    );
    let second = "enable-admission-plugins=B anonymous-auth audit-log-path=";
    assert_eq!(kept(&[first, second]), "");
    assert_eq!(kept(&[first, second, ""]), "enable-admission-plugins=B");
}

#[test]
fn a_flag_that_protects_nothing_ends_when_it_is_omitted() {
    let weakening = "authorization-mode=AlwaysAllow anonymous-auth=true disable-admission-plugins=PodSecurity \
        enable-admission-plugins=NodeRestriction token-auth-file=/tokens oidc-issuer-url=https://a";
    assert_eq!(kept(&[weakening, ""]), "");
}

#[test]
fn a_flag_that_grants_and_denies_is_asked_for() {
    let webhook = "authorization-mode=Webhook,Node,RBAC";
    assert!(kept(&[webhook, ""]).contains("pass --kube-apiserver-arg=authorization-mode=VALUE"));
    assert_eq!(kept(&[webhook, webhook]), "");
    assert_eq!(kept(&[webhook, "authorization-mode=", ""]), "");
}

#[test]
fn a_file_is_kept_by_its_absolute_path_and_must_exist() {
    let manifest = std::path::absolute("Cargo.toml").unwrap();
    assert_eq!(
        kept(&["audit-policy-file=Cargo.toml", ""]),
        format!("audit-policy-file={}", manifest.display())
    );
    let error = kept(&["audit-policy-file=/none/policy.yaml", ""]);
    assert!(
        error.contains("/none/policy.yaml does not exist"),
        "{error}"
    );
}
