//! Rewrites tables in the kernel, over other contents and while packets flow.
//!
//! Needs root and the Debian package `nftables`.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::net::{Ipv4Addr, UdpSocket};
use std::time::Duration;

use harness::netns;
use nftables::{
    Batch, Chain, Element, Family, Field, Hook, Rule, Set, Table, Type, Verdict, apply, priority,
};

const GUARDED: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
const CLOSED_PORT: u16 = 9;

/// What an earlier writer may have left: extra objects, and the filter's names with other definitions.
const EARLIER: &str = "table FAMILY test {
    chain guard { counter; }
    chain extra { ip saddr { 10.0.0.1, 10.0.0.3 } jump guard; }
    chain extra-base { type filter hook input priority 0; jump extra; }
    chain output { type filter hook output priority 0; }
    chain input { type filter hook input priority 5; }
    chain forward { type filter hook forward priority 0; policy drop; }
    map guarded { type ipv4_addr : verdict; elements = { 10.0.0.1 : goto extra }; }
    map extra { type ipv4_addr : verdict; elements = { 10.0.0.1 : goto guard }; }
    set ports { type inet_service; elements = { 7 }; }
    set seen { type ipv6_addr; flags dynamic, timeout; timeout 1h; elements = { ::1 }; }
}";

/// Drops what is sent to [`CLOSED_PORT`] of [`GUARDED`], by way of a map and a set.
fn write_filter(batch: &mut Batch, table: &Table) {
    batch.rewrite_table(table);
    let seen = Set::new("seen", &[Type::Ip4]).dynamic(Duration::from_secs(3600));
    batch.add_set(table, &seen);
    let ports = Set::new("ports", &[Type::Port]);
    batch.add_set(table, &ports);
    batch.add_elements(table, &ports, &[Element::new(CLOSED_PORT)]);
    batch.add_chain(table, &Chain::new("guard"));
    let is_closed = Rule::new().is_in(&[Field::DestinationPort], "ports");
    batch.add_rule(table, "guard", &is_closed.drop());
    let guarded = Set::verdicts("guarded", &[Type::Ip4]);
    batch.add_set(table, &guarded);
    let element = Element::new(GUARDED).to(Verdict::Goto("guard".into()));
    batch.add_elements(table, &guarded, &[element]);
    for (name, hook) in [
        ("output", Hook::Output),
        ("input", Hook::Input),
        ("forward", Hook::Forward),
    ] {
        batch.add_chain(table, &Chain::filter(name, hook, priority::FILTER));
    }
    let dispatch = Rule::new().verdict_by(&[Field::Ip4Destination], "guarded");
    batch.add_rule(table, "output", &dispatch);
}

fn filter(family: &str) -> Batch {
    let mut batch = Batch::default();
    match family {
        "bridge" => write_filter(&mut batch, &Table::new(Family::Bridge, "test")),
        "inet" => write_filter(&mut batch, &Table::new(Family::Inet, "test")),
        _ => write_filter(&mut batch, &Table::new(Family::Ip, "test")),
    }
    batch
}

fn nft(command: &str) -> String {
    netns::script(&format!("nft --handle '{command}'")).unwrap()
}

/// The chains and sets of the ruleset, in no order of creation.
fn objects() -> Vec<String> {
    let text = netns::script("nft list ruleset").unwrap();
    let lines = text.lines().filter(|line| line.starts_with('\t'));
    let body: String = lines.collect();
    let mut objects: Vec<String> = body.split("\t}").map(str::to_owned).collect();
    objects.sort();
    objects
}

/// The line with the handle of the chain `output`, after that of its table.
fn handles(family: &str) -> String {
    let table = nft(&format!("list table {family} test"));
    let is_named = |line: &&str| line.starts_with("table") || line.contains("chain output");
    table.lines().filter(is_named).collect()
}

#[test]
fn a_rewritten_table_equals_a_new_one_and_keeps_its_base_chains() {
    if !netns::isolate().unwrap() {
        return;
    }
    for family in ["ip", "inet", "bridge"] {
        nft("flush ruleset");
        apply(&filter(family)).unwrap();
        let new = objects();

        nft("flush ruleset");
        nft(&EARLIER.replace("FAMILY", family));
        let before = handles(family);
        apply(&filter(family)).unwrap();
        assert_eq!(objects(), new, "{family}");
        assert_eq!(handles(family), before, "{family}");
    }
}

#[test]
fn a_table_that_cannot_be_reused_is_replaced() {
    if !netns::isolate().unwrap() {
        return;
    }
    apply(&filter("ip")).unwrap();
    let new = objects();
    for earlier in [
        "table ip test { flags dormant; }",
        // The inner chain is deleted with its rule, and cannot be deleted again.
        "table ip test { chain outer { jump { counter; }; }; }",
    ] {
        nft("flush ruleset");
        nft(earlier);
        apply(&filter("ip")).unwrap();
        assert_eq!(objects(), new, "{earlier}");
    }
}

#[test]
fn a_rewrite_keeps_dynamic_sets_and_other_tables() {
    if !netns::isolate().unwrap() {
        return;
    }
    nft("table ip other { chain extra { counter; }; set extra { type ipv4_addr; }; }");
    let other = nft("list table ip other");
    apply(&filter("ip")).unwrap();
    nft("add element ip test seen { 10.0.0.7 }");
    apply(&filter("ip")).unwrap();
    assert!(nft("list set ip test seen").contains("10.0.0.7"));
    assert_eq!(nft("list table ip other"), other);
}

#[test]
fn a_rejected_rewrite_names_its_object_and_changes_nothing() {
    if !netns::isolate().unwrap() {
        return;
    }
    apply(&filter("ip")).unwrap();
    let before = nft("list ruleset");
    let mut batch = filter("ip");
    let table = Table::new(Family::Ip, "test");
    batch.add_rule(&table, "guard", &Rule::new().jump("nowhere"));
    let error = apply(&batch).unwrap_err().to_string();
    assert!(error.contains("rule in chain guard"), "{error}");
    assert_eq!(nft("list ruleset"), before);
}

#[test]
fn no_packet_passes_a_filter_while_it_is_rewritten() {
    if !netns::isolate().unwrap() {
        return;
    }
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let passes = || socket.send_to(b"x", (GUARDED, CLOSED_PORT)).is_ok();
    assert!(passes());
    let batch = filter("ip");
    apply(&batch).unwrap();
    let writer = std::thread::spawn(move || (0..400).try_for_each(|_| apply(&batch)));
    let mut passed = 0;
    while !writer.is_finished() {
        passed += u32::from(passes());
    }
    writer.join().unwrap().unwrap();
    assert_eq!(passed, 0);
}
