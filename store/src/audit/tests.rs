use std::collections::BTreeSet;

use prost_reflect::{Kind, MessageDescriptor};

use super::request::{Decoded, Methods};

/// Collects the fields that can hold text.
fn texts(message: &MessageDescriptor, seen: &mut BTreeSet<String>, names: &mut BTreeSet<String>) {
    if !seen.insert(message.full_name().to_owned()) {
        return;
    }
    for field in message.fields() {
        match field.kind() {
            Kind::Message(inner) => texts(&inner, seen, names),
            Kind::String | Kind::Bytes => drop(names.insert(field.name().to_owned())),
            _ => {}
        }
    }
}

/// A new field fails this, until someone has decided whether it belongs to `SECRETS`.
#[test]
fn every_text_of_an_audited_request_is_known() {
    let (mut seen, mut names) = Default::default();
    let methods = Methods::new();
    methods
        .0
        .values()
        .filter(|method| !method.full_name().contains("peer"))
        .for_each(|method| texts(&method.input(), &mut seen, &mut names));
    assert_eq!(
        Vec::from_iter(names).join(" "),
        "hashedPassword key name password peerURLs range_end role user value version"
    );
}

#[test]
fn a_peer_url_loses_its_password() {
    let urls = ["https://u:s3cret@a:2380", "u:s3/c@ret@b", "http://c:2380"];
    let request = proto::etcdserverpb::MemberAddRequest {
        peer_ur_ls: urls.map(str::to_owned).into(),
        ..Default::default()
    };
    let methods = Methods::new();
    let method = methods.find("/etcdserverpb.Cluster/MemberAdd").unwrap();
    let shown = Decoded::of(method, prost::Message::encode_to_vec(&request).into());
    assert_eq!(
        serde_json::to_string(&shown).unwrap(),
        r#"{"peerURLs":["https://a:2380","b","http://c:2380"]}"#
    );
}
