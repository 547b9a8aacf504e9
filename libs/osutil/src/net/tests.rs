use super::*;

#[test]
fn only_uplinks_keep_accepting_router_advertisements() {
    let directory = tempfile::tempdir().unwrap();
    let conf = directory.path();
    let cases = [
        ("all", "1", "2"),
        ("default", "1", "2"),
        ("eth0", "1", "2"),
        ("veth0", "1", "2"),
        ("eth1", "0", "0"),
        ("pintle0", "1", "1"),
        ("veth0a1b2c3d", "1", "1"),
    ];
    for (name, before, _) in cases {
        fs::create_dir(conf.join(name)).unwrap();
        fs::write(conf.join(name).join("forwarding"), "0\n").unwrap();
        set_accept_ra(conf, name, before).unwrap();
    }
    enable(conf).unwrap();
    assert!(has(conf, "all", "forwarding", "1"));
    for (name, _, after) in cases {
        assert!(has(conf, name, "accept_ra", after), "{name}");
    }
    // A host that is a router already has chosen to ignore them.
    set_accept_ra(conf, "eth0", "1").unwrap();
    enable(conf).unwrap();
    assert!(has(conf, "eth0", "accept_ra", "1"));
}
