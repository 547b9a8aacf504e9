use hickory_server::proto::op::{Message, Query, ResponseCode};
use hickory_server::proto::rr::{Name, RecordType};

use super::*;
use crate::local_cluster::state::Spec;

fn ask(name: &str, kind: RecordType) -> Option<Message> {
    let mut spec = Spec::new("10.213.1.0/24".parse().unwrap(), 6451);
    spec.add_node(true).unwrap();
    let mut query = Message::query();
    query.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    let response = names::answer(&query.to_vec().unwrap(), || Some(spec))?;
    Some(Message::from_vec(&response).unwrap())
}

#[test]
fn the_host_and_the_nodes_have_names() {
    for (name, address) in [
        ("Host.Pintle.Internal.", "10.213.1.1"),
        ("server-1.pintle.internal.", "10.213.1.2"),
        ("server-1.", "10.213.1.2"),
    ] {
        let found = ask(name, RecordType::A).unwrap();
        assert_eq!(found.answers[0].data.to_string(), address);
        let other_family = ask(name, RecordType::AAAA).unwrap();
        assert_eq!(other_family.metadata.response_code, ResponseCode::NoError);
        assert!(other_family.answers.is_empty());
    }
}

#[test]
fn only_names_outside_the_domain_are_forwarded() {
    let missing = ask("example.com.pintle.internal.", RecordType::A).unwrap();
    assert_eq!(missing.metadata.response_code, ResponseCode::NXDomain);
    for name in ["printer.", "server-1.example.", "notpintle.internal.", "."] {
        assert!(ask(name, RecordType::A).is_none(), "{name}");
    }
    assert_eq!(names::answer(b"\x01", || None), None);
}

#[test]
fn a_node_searches_its_own_domain_and_then_those_of_the_host() {
    for (host, expected) in [
        ("nameserver 127.0.0.53\nsearch .\n", "\n"),
        ("search old\ndomain a.example\n", " a.example\n"),
        ("search a b # c\noptions edns0\n", " a b\noptions edns0\n"),
    ] {
        let text = derive_resolv_conf(host, [10, 213, 1, 1].into());
        let rest = text.strip_prefix("nameserver 10.213.1.1\nsearch pintle.internal");
        assert_eq!(rest, Some(expected));
    }
}
