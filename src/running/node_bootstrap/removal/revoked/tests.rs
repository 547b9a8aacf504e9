use super::*;

const ADDRESSES: [[u8; 4]; 3] = [[10, 0, 0, 1], [10, 0, 0, 2], [10, 0, 0, 3]];

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

#[test]
fn a_removal_revokes_what_was_issued_before_it() {
    let [of_gone, of_live, elsewhere] = ADDRESSES.map(IpAddr::from);
    let mut index = Index::default();
    for (node, uid_later, address) in [("gone", "2", of_gone), ("live", "1", of_live)] {
        let mut record = Record {
            node: node.to_owned(),
            ..Record::default()
        };
        record.add_proxy_key(node.as_bytes());
        record.add_proxy_key(b"copied");
        record.observe("1", at(10));
        record.observe(uid_later, at(100));
        index.put(&Record::of(&serde_json::json!({"data": record.data()})));
        index.kubelets.insert(address, (node.to_owned(), at(50)));
    }
    for (user, key, issued, address, expected) in [
        ("system:node:gone", "", 100, of_live, true),
        ("system:node:gone", "", 102, of_gone, false),
        ("system:node:live", "", 10, elsewhere, false),
        ("system:node:unknown", "", 10, elsewhere, false),
        (PROXY_USER, "gone", 10, of_live, true),
        (PROXY_USER, "live", 10, elsewhere, false),
        (PROXY_USER, "copied", 10, elsewhere, false),
        (PROXY_USER, "unrecorded", 10, of_gone, true),
        (PROXY_USER, "unrecorded", 10, elsewhere, true),
        (PROXY_USER, "unrecorded", 10, of_live, false),
        (PROXY_USER, "unrecorded", 102, elsewhere, false),
    ] {
        let certificate = Certificate {
            user: user.to_owned(),
            issued: at(issued),
            key: digest(key.as_bytes()),
        };
        let is_revoked = index.is_revoked(&certificate, address);
        assert_eq!(is_revoked, expected, "{user} {key} {issued} {address}");
    }
}
