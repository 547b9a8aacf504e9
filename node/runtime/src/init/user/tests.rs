use super::resolve;
use crate::spec::User;

const PASSWD: &str = "root:x:0:0:root:/root:/bin/sh\nweb:x:101:102:web:/srv:/bin/false\n";
const GROUP: &str = "root:x:0:\nweb:x:102:\nlogs:x:7:other,web\n";

fn user(name: &str, supplemental: &[u32], merge: bool) -> User {
    User {
        name: name.to_owned(),
        supplemental: supplemental.to_vec(),
        merge,
    }
}

#[test]
fn names_and_numbers_are_found_with_their_groups() {
    for (name, uid, groups, home) in [
        ("", 0, vec![0], "/root"),
        ("web", 101, vec![102, 7], "/srv"),
        ("101", 101, vec![102, 7], "/srv"),
        ("web:logs", 101, vec![7], "/srv"),
        ("web:55", 101, vec![55, 7], "/srv"),
        ("4000", 4000, vec![0], "/"),
        ("4000:4001", 4000, vec![4001], "/"),
    ] {
        let found = resolve(&user(name, &[], true), PASSWD, GROUP).unwrap();
        assert_eq!(
            (found.uid, found.gid, &found.groups, found.home.as_str()),
            (uid, groups[0], &groups, home),
            "{name}"
        );
    }
}

#[test]
fn groups_of_the_image_count_only_if_they_shall() {
    let found = resolve(&user("web", &[9, 102], false), PASSWD, GROUP).unwrap();
    assert_eq!(found.groups, [102, 9]);
}

#[test]
fn unknown_names_are_errors() {
    let text = resolve(&user("nobody", &[], true), PASSWD, GROUP).unwrap_err();
    assert_eq!(
        text,
        "unable to find user nobody: no matching entries in passwd file"
    );
    assert!(resolve(&user("web:x", &[], true), PASSWD, GROUP).is_err());
}
