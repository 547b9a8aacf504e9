use proto::cri::security_profile::ProfileType;
use proto::cri::{LinuxContainerSecurityContext, SecurityProfile};

use super::{DEFAULT, is_listed, requested};

#[test]
fn the_current_field_takes_precedence_over_the_deprecated_one() {
    use ProfileType::{Localhost, RuntimeDefault, Unconfined};
    for (current, deprecated, privileged, expected) in [
        (None, "", false, Ok(None)),
        (None, "unconfined", false, Ok(None)),
        (None, "runtime/default", false, Ok(Some(DEFAULT))),
        (None, "localhost/web", false, Ok(Some("web"))),
        (Some((Unconfined, "")), "localhost/web", false, Ok(None)),
        (Some((RuntimeDefault, "")), "", false, Ok(Some(DEFAULT))),
        (Some((RuntimeDefault, "")), "", true, Ok(None)),
        (
            Some((Localhost, "db")),
            "localhost/web",
            true,
            Ok(Some("db")),
        ),
        (Some((Localhost, "")), "", false, Err(())),
    ] {
        let security = LinuxContainerSecurityContext {
            apparmor: current.map(|(kind, name)| SecurityProfile {
                profile_type: kind.into(),
                localhost_ref: name.to_owned(),
            }),
            apparmor_profile: deprecated.to_owned(),
            privileged,
            ..LinuxContainerSecurityContext::default()
        };
        assert_eq!(requested(&security).map_err(drop), expected, "{security:?}");
    }
}

#[test]
fn only_a_whole_name_is_listed() {
    let loaded = "web server (enforce)\n/usr/bin/man (complain)\n";
    assert!(is_listed(loaded, "web server"));
    assert!(is_listed(loaded, "/usr/bin/man"));
    assert!(!is_listed(loaded, "web"));
}

#[test]
fn the_default_profile_has_the_name_that_containers_switch_to() {
    assert!(include_str!("default.profile").contains(&format!("\nprofile {DEFAULT} ")));
}
