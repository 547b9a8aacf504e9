use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference, Time};

use super::*;

fn object(controller: &str, is_deleted: bool) -> ObjectMeta {
    let owner = OwnerReference {
        uid: controller.to_owned(),
        controller: Some(true),
        ..OwnerReference::default()
    };
    ObjectMeta {
        uid: Some("o".to_owned()),
        owner_references: (!controller.is_empty()).then(|| vec![owner]),
        deletion_timestamp: is_deleted.then_some(Time(Timestamp::UNIX_EPOCH)),
        ..ObjectMeta::default()
    }
}

#[test]
fn owners_adopt_matching_orphans_and_release_mismatches() {
    let (there, going) = (object("", false), object("", true));
    for (owner, object, matches, expected) in [
        (&there, object("o", false), true, Claim::Keep),
        (&going, object("o", false), true, Claim::Keep),
        (&there, object("o", false), false, Claim::Release),
        (&going, object("o", false), false, Claim::Ignore),
        (&there, object("x", false), true, Claim::Ignore),
        (&there, object("", false), true, Claim::Adopt),
        (&there, object("", false), false, Claim::Ignore),
        (&there, object("", true), true, Claim::Ignore),
        (&going, object("", false), true, Claim::Ignore),
    ] {
        assert_eq!(
            claim(owner.into(), (&object).into(), matches),
            expected,
            "{object:?} {matches}"
        );
    }
}
