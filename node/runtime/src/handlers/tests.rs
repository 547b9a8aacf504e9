use super::*;

fn handlers(configured: &[&str], default: Option<&str>) -> Handlers {
    Handlers {
        runtime_handler: configured.iter().map(|text| parse(text).unwrap()).collect(),
        default_runtime: default.map(str::to_owned),
    }
}

#[test]
fn malformed_flags_are_rejected() {
    for text in [
        "a",
        "=runc",
        "a=",
        "A=runc",
        "a/b=runc",
        "a=./runc",
        "pintle=runc",
        "a=pintle -x",
    ] {
        assert!(parse(text).is_err(), "{text}");
    }
    assert_eq!(
        parse("a=runsc --platform=kvm").unwrap().arguments,
        ["--platform=kvm"]
    );
}

#[test]
fn a_handlers_name_is_not_a_program() {
    for name in ["sh", "/bin/sh", "../bin/sh"] {
        let found = Handlers::default().locate(name);
        assert!(matches!(found, Err(HandlerError::Unknown(_))), "{name}");
    }
}

#[test]
fn the_default_must_be_a_handler() {
    assert!(handlers(&[], Some("gvisor")).check().is_err());
    assert!(handlers(&["gvisor=runsc"], Some("gvisor")).check().is_ok());
}

#[test]
fn a_later_flag_replaces_an_earlier_or_well_known_handler() {
    let handlers = handlers(&["runc=/nowhere", "runc=pintle"], None);
    assert!(handlers.locate("runc").unwrap().is_none());
}
