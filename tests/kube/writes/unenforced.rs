//! Objects that are stored but not acted on get a warning on every kind of write.

use super::{Session, text, warnings};
use crate::cluster::Cluster;
use crate::wire::Reply;

/// The kinds whose sample gets a warning.
const UNENFORCED: [&str; 8] = [
    "DeviceClass",
    "DeviceTaintRule",
    "NetworkPolicy",
    "ResourceClaim",
    "ResourceClaimTemplate",
    "ResourceSlice",
    "ServiceCIDR",
    "StorageVersionMigration",
];

fn is_warned(reply: &Reply) -> bool {
    assert!(reply.code < 300, "{}", reply.text());
    let all = warnings(reply);
    all.iter()
        .any(|it| it.contains("is not enforced by Pintle"))
}

#[test]
fn every_write_of_an_unenforced_kind_warns() {
    let cluster = Cluster::start_quiet();
    let session = Session::new(&cluster);
    let samples = session.populate(|sample| {
        let created = session.json("POST", &sample.collection, &sample.object);
        let expected = UNENFORCED.contains(&text(&sample.object["kind"]));
        assert_eq!(is_warned(&created), expected, "{}", sample.path);
        created
    });
    for sample in &samples {
        let expected = UNENFORCED.contains(&text(&sample.object["kind"]));
        let (path, stored) = (&sample.path, session.get(&sample.path).value());
        let mut name = super::named(text(&stored["metadata"]["name"]));
        for field in ["apiVersion", "kind"] {
            name[field] = stored[field].clone();
        }
        for reply in [
            session.json("PUT", path, &stored),
            session.json("PATCH", path, &name),
            session.apply(path, &name),
        ] {
            assert_eq!(is_warned(&reply), expected, "{path}");
        }
    }
    let policy = "networkpolicy/sample";
    let printed = cluster.kubectl(&["label", "-n", "writes", policy, "a=b"]);
    let warning = "Warning: NetworkPolicy is not enforced by Pintle: the built-in pod network allows all traffic without the network-policy add-on";
    assert!(printed.ends_with(warning), "{printed}");
}
