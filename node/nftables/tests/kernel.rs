//! Applies batches to the kernel, and checks the output of `nft list` and the effect on connections.
//!
//! Needs root and the Debian package `nftables`.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use harness::netns;
use nftables::{
    Batch, Chain, Element, Family, Field, Hook, Rule, Set, SetUse, TCP, Table, Type, UDP, Verdict,
    apply, priority,
};

const A: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);

fn listed() -> String {
    netns::script("nft list ruleset").unwrap()
}

fn everything(table: &Table) -> Batch {
    let mut batch = Batch::default();
    batch.replace_table(table);
    batch.add_chain(table, &Chain::nat("in", Hook::Prerouting, priority::DSTNAT));
    batch.add_chain(
        table,
        &Chain::nat("out", Hook::Postrouting, priority::SRCNAT),
    );
    batch.add_chain(
        table,
        &Chain::filter("pass", Hook::Forward, priority::FILTER),
    );
    batch.add_chain(table, &Chain::new("web"));
    let services = Set::verdicts("services", &[Type::Ip4, Type::Protocol, Type::Port]);
    batch.add_set(table, &services);
    let web = Element::new((A, TCP, 80_u16)).to(Verdict::Goto("web".into()));
    batch.add_elements(table, &services, &[web]);
    let ranges = Set::new("ranges", &[Type::Ip4]).intervals();
    batch.add_set(table, &ranges);
    let last = Ipv4Addr::new(10, 0, 0, 9);
    batch.add_elements(table, &ranges, &[Element::range(A, last)]);
    let pairs = Set::new("pairs", &[Type::Ip4, Type::Port]).intervals();
    batch.add_set(table, &pairs);
    let range = Element::range((A, 1_u16), (last, 9_u16));
    batch.add_elements(table, &pairs, &[range]);
    let seen = Set::new("seen", &[Type::Ip4]).dynamic(Duration::from_secs(60));
    batch.add_set(table, &seen);
    let key = [
        Field::Ip4Destination,
        Field::Protocol,
        Field::DestinationPort,
    ];
    batch.add_rule(table, "in", &Rule::new().verdict_by(&key, "services"));
    let random_map = Set::map("", &[Type::Number], &[Type::Ip4, Type::Port]);
    let targets = [(0_u32, 2_u8), (1, 3)]
        .map(|(bucket, host)| {
            let pod = Ipv4Addr::new(10, 0, 1, host);
            Element::new(bucket).to((pod, 8080_u16))
        })
        .to_vec();
    let spread = SetUse::Inline(Box::new(random_map), targets);
    let rule = Rule::new()
        .comment("default/web")
        .is(Field::Protocol, TCP)
        .dnat_by(&[Field::Random(2)], spread, false);
    batch.add_rule(table, "web", &rule);
    let network = "10.0.0.0/12".parse().unwrap();
    let rule = Rule::new().from(&network).not_to(&network).masquerade();
    batch.add_rule(table, "out", &rule);
    for rule in [
        Rule::new()
            .has(Field::State, Field::NEW)
            .is_in(&[Field::Ip4Source], "ranges")
            .count()
            .accept(),
        Rule::new()
            .is_not_in(&[Field::Ip4Source], "seen")
            .update_set(&[Field::Ip4Source], "seen", None),
        Rule::new()
            .is(Field::Protocol, UDP)
            .is(Field::DestinationPort, 53_u16)
            .reject(),
        Rule::new().to_this_host().mark(0x4000).limit(5, 10).drop(),
        Rule::new()
            .is(Field::InputInterface, nftables::Value::interface("eth0"))
            .return_(),
    ] {
        batch.add_rule(table, "pass", &rule);
    }
    batch
}

#[test]
fn nft_lists_the_applied_ruleset() {
    if !netns::isolate().unwrap() {
        return;
    }
    let table = Table::new(Family::Ip, "test");
    apply(&everything(&table)).unwrap();
    // Applying it again replaces the table.
    apply(&everything(&table)).unwrap();
    let text = listed();
    for line in [
        "type nat hook prerouting priority dstnat; policy accept;",
        "elements = { 10.0.0.1 . tcp . 80 : goto web }",
        "elements = { 10.0.0.1-10.0.0.9 }",
        "elements = { 10.0.0.1-10.0.0.9 . 1-9 }",
        "ip daddr . meta l4proto . th dport vmap @services",
        "meta l4proto tcp dnat ip to numgen random mod 2 map { 0 : 10.0.1.2 . 8080, 1 : 10.0.1.3 . 8080 } comment \"default/web\"",
        "ip saddr 10.0.0.0/12 ip daddr != 10.0.0.0/12 masquerade fully-random",
        "ct state new ip saddr @ranges counter packets 0 bytes 0 accept",
        "ip saddr != @seen update @seen { ip saddr }",
        "udp dport 53 reject",
        "fib daddr type local meta mark set meta mark | 0x00004000 limit rate 5/second burst 10 packets drop",
        "iifname \"eth0\" return",
    ] {
        assert!(text.contains(line), "{line}\nis not in\n{text}");
    }
    let mut batch = Batch::default();
    batch.remove_table(&table);
    batch.remove_table(&table);
    apply(&batch).unwrap();
    assert_eq!(listed(), "");
}

#[test]
fn a_rejected_batch_names_its_object_and_changes_nothing() {
    if !netns::isolate().unwrap() {
        return;
    }
    let table = Table::new(Family::Inet, "test");
    let mut batch = Batch::default();
    batch.add_table(&table);
    batch.add_chain(&table, &Chain::new("here"));
    batch.add_rule(&table, "here", &Rule::new().jump("nowhere"));
    let error = apply(&batch).unwrap_err().to_string();
    assert_eq!(
        error,
        "kernel rejected rule in chain here of table test: No such file or directory (os error 2)"
    );
    assert_eq!(listed(), "");
}

#[test]
fn thousands_of_elements_fit_in_one_batch() {
    if !netns::isolate().unwrap() {
        return;
    }
    let table = Table::new(Family::Ip6, "test");
    let set = Set::new("many", &[Type::Ip6]);
    let mut batch = Batch::default();
    batch.add_table(&table);
    batch.add_set(&table, &set);
    let all: Vec<Element> = (0..20_000_u128)
        .map(|number| Element::new(std::net::Ipv6Addr::from_bits(number)))
        .collect();
    batch.add_elements(&table, &set, &all);
    apply(&batch).unwrap();
    assert!(listed().contains("::4e1f"));
    let mut batch = Batch::default();
    batch.delete_elements(&table, &set, &all[1..]);
    apply(&batch).unwrap();
    assert!(listed().contains("elements = { :: }"));
}

#[test]
fn dnat_redirects_a_port() {
    if !netns::isolate().unwrap() {
        return;
    }
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let target = listener.local_addr().unwrap();
    let table = Table::new(Family::Ip, "test");
    let mut batch = Batch::default();
    batch.add_table(&table);
    batch.add_chain(&table, &Chain::nat("out", Hook::Output, priority::DSTNAT));
    let rule = Rule::new()
        .is(Field::Protocol, TCP)
        .is(Field::DestinationPort, 7_u16)
        .dnat(target);
    batch.add_rule(&table, "out", &rule);
    apply(&batch).unwrap();
    let echo = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let mut byte = [0];
        stream.read_exact(&mut byte).unwrap();
        stream.write_all(&byte).unwrap();
    });
    let closed: SocketAddr = "127.0.0.1:7".parse().unwrap();
    let mut stream = TcpStream::connect_timeout(&closed, Duration::from_secs(10)).unwrap();
    stream.write_all(b"x").unwrap();
    let mut byte = [0];
    stream.read_exact(&mut byte).unwrap();
    assert_eq!(&byte, b"x");
    echo.join().unwrap();
}
