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
fn the_images_groups_apply_only_with_the_merge_policy() {
    let found = resolve(&user("web", &[9, 102], false), PASSWD, GROUP).unwrap();
    assert_eq!(found.groups, [102, 9]);
}

#[test]
fn unknown_names_are_errors() {
    let text = resolve(&user("nobody", &[], true), PASSWD, GROUP).unwrap_err();
    assert_eq!(
        text.to_string(),
        "unable to find user nobody: no matching entries in passwd file"
    );
    assert!(resolve(&user("web:x", &[], true), PASSWD, GROUP).is_err());
}

#[test]
fn ids_out_of_range_are_errors_wherever_they_come_from() {
    let passwd = "-1:x:0:0::/:\n4294967296:x:0:0::/:\nuid:x:4294967295:1::/:\ngid:x:5:4294967296::/:\n\
                  member:x:6:6::/:\nlast:x:2147483647:2147483647::/:\n";
    let group = "wide:x:2147483648:member\n";
    for (name, supplemental, invalid) in [
        ("4294967295", 1, "UID 4294967295"),
        ("2147483648", 1, "UID 2147483648"),
        ("4294967296", 1, "UID 4294967296"),
        ("-1", 1, "UID -1"),
        ("99999999999999999999", 1, "UID 99999999999999999999"),
        ("uid", 1, "UID 4294967295"),
        ("7:4294967295", 1, "GID 4294967295"),
        ("7:wide", 1, "GID 2147483648"),
        ("5", 1, "GID 4294967296"),
        ("member", 1, "GID 2147483648"),
        ("7", u32::MAX, "GID 4294967295"),
    ] {
        let error = resolve(&user(name, &[supplemental], true), passwd, group).unwrap_err();
        let expected = format!("invalid {invalid}: must be between 0 and 2147483647");
        assert_eq!(error.to_string(), expected, "{name}");
    }
    let last = resolve(&user("last", &[], true), passwd, group).unwrap();
    assert_eq!((last.uid, last.gid), (2_147_483_647, 2_147_483_647));
}

#[test]
fn mutated_files_yield_only_ids_in_range() {
    // One more digit, or one changed bit, takes these IDs out of range.
    let edge = "web:x:2147483647:2147483646::\n\nlogs:x:2147483645:web\n";
    let seeds = [format!("{PASSWD}\n{GROUP}"), edge.to_owned()];
    let find = |name: &str, files: &str| {
        let (passwd, group) = files.split_once("\n\n").unwrap_or((files, GROUP));
        resolve(&user(name, &[], true), passwd, group)
    };
    assert!(seeds.iter().all(|it| find("web:logs", it).is_ok()));
    harness::fuzz_decoder(&seeds.map(String::into_bytes), |bytes| {
        let files = String::from_utf8_lossy(bytes);
        let results = ["web", "web:logs", "101"].map(|name| find(name, &files));
        for found in results.into_iter().flatten() {
            assert!(i32::try_from(found.uid).is_ok());
            assert!(found.groups.iter().all(|it| i32::try_from(*it).is_ok()));
            assert_eq!(found.groups[0], found.gid);
            assert!(!found.home.is_empty());
        }
    });
}
