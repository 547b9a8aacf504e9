use proto::cri::security_profile::ProfileType;
use proto::cri::{LinuxContainerSecurityContext, SecurityProfile};

use super::{DEFAULT, Wanted, is_listed, wanted};

#[test]
fn a_profile_follows_from_the_current_field_the_deprecated_one_or_the_default() {
    use ProfileType::{Localhost, RuntimeDefault, Unconfined};
    for (current, deprecated, privileged, expected) in [
        (None, "", false, Ok(Wanted::Implied)),
        (None, "", true, Ok(Wanted::None)),
        (None, "unconfined", false, Ok(Wanted::None)),
        (None, "runtime/default", false, Ok(Wanted::Named(DEFAULT))),
        (None, "localhost/web", false, Ok(Wanted::Named("web"))),
        (
            Some((Unconfined, "")),
            "localhost/web",
            false,
            Ok(Wanted::None),
        ),
        (
            Some((RuntimeDefault, "")),
            "",
            false,
            Ok(Wanted::Named(DEFAULT)),
        ),
        (Some((RuntimeDefault, "")), "", true, Ok(Wanted::None)),
        (
            Some((Localhost, "db")),
            "localhost/web",
            true,
            Ok(Wanted::Named("db")),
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
        assert_eq!(wanted(&security).map_err(drop), expected, "{security:?}");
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
