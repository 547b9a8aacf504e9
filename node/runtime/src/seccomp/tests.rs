use proto::cri::security_profile::ProfileType;
use proto::cri::{LinuxContainerSecurityContext, SecurityProfile};

use super::{Profile, compile, filters};

fn security(kind: ProfileType, path: &str) -> LinuxContainerSecurityContext {
    LinuxContainerSecurityContext {
        seccomp: Some(SecurityProfile {
            profile_type: kind.into(),
            localhost_ref: path.to_owned(),
        }),
        ..LinuxContainerSecurityContext::default()
    }
}

#[test]
fn the_default_profile_compiles_for_any_capabilities() {
    let mut context = security(ProfileType::RuntimeDefault, "");
    assert_eq!(filters(&context).unwrap().len(), 2);
    context.capabilities = Some(proto::cri::Capability {
        add_capabilities: vec!["ALL".to_owned()],
        ..proto::cri::Capability::default()
    });
    assert_eq!(filters(&context).unwrap().len(), 1);
    context.privileged = true;
    assert!(filters(&context).unwrap().is_empty());
}

#[test]
fn nothing_asked_is_nothing_filtered() {
    let context = LinuxContainerSecurityContext::default();
    assert!(filters(&context).unwrap().is_empty());
}

#[test]
fn a_profile_that_is_missing_or_not_understood_is_an_error() {
    let context = security(ProfileType::Localhost, "/does/not/exist.json");
    let text = filters(&context).unwrap_err();
    assert!(
        text.starts_with("failed to load seccomp profile /does/not/exist.json"),
        "{text}"
    );
    let profile: Profile = serde_json::from_str(r#"{"defaultAction": "SCMP_ACT_NOTIFY"}"#).unwrap();
    assert!(compile(&profile).is_err());
}

#[test]
fn names_of_other_machines_are_left_out() {
    let profile: Profile = serde_json::from_str(
        r#"{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [
            {"names": ["mkdir", "s390_runtime_instr"], "action": "SCMP_ACT_ERRNO"},
            {"names": ["only_elsewhere"], "action": "SCMP_ACT_LOG"}]}"#,
    )
    .unwrap();
    assert_eq!(compile(&profile).unwrap().len(), 1);
}
