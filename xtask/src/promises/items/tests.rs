use crate::promises::{Source, read_source};
use crate::source::fixture::workspace;

fn read(code: &str) -> anyhow::Result<Source> {
    read_source(workspace("", &[("src/lib.rs", code)]).path())
}

fn lines(code: &str) -> Vec<String> {
    read(code).unwrap().items.lines()
}

#[test]
fn types_have_their_public_members() {
    let code = "//! Header.
        #[derive(Clone)] pub struct S { pub a: u8, pub(crate) b: u8 }
        pub enum E { A, B(u8), C { x: u8 } }
        pub trait T { type Out; fn f(&self) {} }
        pub const C: u8 = if true { 1 } else { 2 };
        trait Private {}
        mod elsewhere {
            use super::*;
            impl S { pub const N: u8 = 1; pub fn new() {} fn private() {} #[cfg(test)] pub fn t() {} }
            impl T for S {}
            impl Private for S {}
            impl std::fmt::Display for E {}
            pub fn unreachable() {}
        }";
    let expected = [
        "demo: C",
        "demo::E: +Display A B B.0 C C.x",
        "demo::S: +Clone +T .a N new()",
        "demo::T: Out f()",
    ];
    assert_eq!(lines(code), expected);
}

#[test]
fn an_item_keeps_its_entries_behind_any_alias() {
    let moved = "mod b { pub struct New(pub u8); impl New { pub fn f() {} } }";
    for alias in [
        "pub mod a { pub use crate::b::New as Old; }",
        "pub mod a { pub type Old = super::b::New; }",
        "pub use old::*; mod old { pub mod a { pub use crate::b::{New as Old}; } }",
        "pub mod a { pub use crate::c::*; } mod c { pub use crate::{a::*, b::New as Old}; }",
    ] {
        let expected = ["demo", "demo::a", "demo::a::Old: .0 f()"];
        assert_eq!(lines(&[moved, alias].concat()), expected, "{alias}");
    }
}

#[test]
fn a_private_name_shadows_a_glob_only_in_its_namespace() {
    let code = "mod run { pub fn run() {} pub fn lost() {} } pub use run::*; fn lost() {}";
    assert_eq!(lines(code), ["demo: run()"]);
}

#[test]
fn hidden_items_are_not_listed() {
    let code = "#[doc(hidden)] pub mod internal { pub trait T {} impl T for crate::S {} }
        pub struct S { #[doc(hidden)] pub a: u8 }
        impl S { #[doc(hidden)] pub fn f() {} }
        #[doc(hidden)] pub use S as Other;";
    assert_eq!(lines(code), ["demo", "demo::S"]);
}

#[test]
fn exports_that_cannot_be_listed_are_errors() {
    assert!(read("macro_rules! m { ($n:ident) => { pub struct $n; } }").is_err());
    assert!(read("macro_rules! m { ($n:ident) => { pub(crate) struct $n; } }").is_ok());
    assert!(read("pub use std::fs::*;").is_err());
    assert_eq!(lines("pub use std::fs::File;"), ["demo: File"]);
}

#[test]
fn features_and_protobuf_definitions_are_listed() {
    let definitions = "syntax = \"proto3\"; package a.v1; // It's a comment.
        service S { rpc Get(M) returns (stream M) {} rpc Put(M) returns (M); }
        message M { map<string, string> tags = 1 [deprecated = true]; enum E { X = 0; } reserved 2; }";
    let files = [
        ("src/lib.rs", "tonic::include_proto!(\"a.v1\");"),
        ("a.proto", definitions),
    ];
    let source = read_source(workspace("[features]\nextra = []", &files).path()).unwrap();
    let expected = [
        "demo: feature=extra protobuf=a.v1",
        "protobuf a.v1.M: tags=1",
        "protobuf a.v1.M.E: X=0",
        "protobuf a.v1.S: Get() Put()",
    ];
    assert_eq!(source.items.lines(), expected);
}

#[test]
fn variables_count_only_outside_tests() {
    let code = r#"fn f() { var("PINTLE_A"); log("PINTLE_B is set"); }
        #[cfg(test)] mod tests { const C: &str = "PINTLE_C"; }"#;
    assert_eq!(read(code).unwrap().variables.lines(), ["PINTLE_A"]);
}
