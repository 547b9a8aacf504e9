use crate::source::fixture::workspace;

fn problems(settings: &str, files: &[(&str, &str)]) -> Vec<String> {
    super::survey(workspace(settings, files).path())
        .unwrap()
        .problems
}

/// The problems of a crate in which `a` imports `b`, `b` imports `c`, and `c` has the given code.
fn with_last_module(code: &str) -> Vec<String> {
    let root = "mod a { use crate::b; } mod b { use crate::c; } mod c; pub use a::Thing;";
    problems("", &[("src/lib.rs", root), ("src/c.rs", code)])
}

#[test]
fn a_cycle_is_found_however_the_import_is_written() {
    for code in [
        "use crate::a::Thing;",
        "use crate::{c::{x, y}, a};",
        "use crate::Thing;",
        "use super::a;",
        "mod inner { use super::super::a; }",
        "fn f() { println!(\"{}\", crate::a::X); }",
    ] {
        let expected = ["src/lib.rs has an import cycle: a -> b -> c -> a"];
        assert_eq!(with_last_module(code), expected, "{code}");
    }
}

#[test]
fn tests_and_comments_make_no_cycle() {
    for code in [
        "#[cfg(test)] mod tests { use crate::a; }",
        "#[cfg(test)] use crate::a;",
        "/// See [`crate::a`].\nconst X: &str = \"crate::a\";",
        "mod a {} mod inner { use super::a; }",
    ] {
        assert_eq!(with_last_module(code), [""; 0], "{code}");
    }
}

#[test]
fn a_cycle_between_siblings_is_reported_and_fails_above_the_limit() {
    for (size, problems) in [(super::CYCLE_FILES_MAX, 0), (super::CYCLE_FILES_MAX + 1, 1)] {
        let link = |it: usize| format!("mod m{it} {{ use super::m{}; }}", (it + 1) % size);
        let ring = String::from_iter((0..size).map(link));
        let root = format!("mod a {{ mod b {{ {ring} mod outside {{ use super::m0; }} }} }}");
        let survey = super::survey(workspace("", &[("src/lib.rs", root.as_str())]).path()).unwrap();
        let expected = format!("in src/lib.rs, {size} siblings import each other: a::b::m0, ");
        assert!(survey.largest_cycle.unwrap().starts_with(&expected));
        assert_eq!(survey.problems.len(), problems);
    }
}

/// The problems of a `pintle` with the layers `commands` and `state`, where one module has the given code.
fn with_layers(module: &str, code: &str) -> Vec<String> {
    let root = "mod commands { mod up { UP } mod down {} }
        mod state { mod lock { LOCK } mod record { use super::lock; } pub use record::Record; }";
    let root = root
        .replace(module, code)
        .replace("UP", "")
        .replace("LOCK", "");
    let settings = "[[bin]]\nname = 'pintle'\npath = 'src/main.rs'";
    problems(settings, &[("src/main.rs", &root)])
}

#[test]
fn a_cycle_within_a_layer_is_found() {
    for code in [
        "use super::record;",
        "use crate::{state::{self, record::X}};",
        "fn f(_: crate::state::Record) {}",
    ] {
        let cycle = "src/main.rs has an import cycle: state::lock -> state::record -> state::lock";
        assert_eq!(with_layers("LOCK", code), [cycle], "{code}");
    }
}

#[test]
fn only_later_layers_may_be_used_and_no_other_command() {
    assert_eq!(with_layers("UP", "use crate::state::lock;"), [""; 0]);
    assert_eq!(
        with_layers("LOCK", "use crate::commands::down;"),
        ["in src/main.rs, state::lock uses commands::down, which is in an earlier layer"]
    );
    assert_eq!(
        with_layers("UP", "mod inner { use super::super::down::X; }"),
        ["in src/main.rs, commands::up uses commands::down, which is another command"]
    );
}

#[test]
fn a_file_without_a_mod_line_is_found() {
    let files = [
        ("src/lib.rs", "mod a;"),
        (
            "src/a.rs",
            "mod b { mod c; } #[path = \"../other/d.rs\"] mod d;",
        ),
        ("src/a/b/c.rs", ""),
        ("src/a/tests.rs", ""),
        ("other/d.rs", "mod e;"),
        ("other/e.rs", ""),
    ];
    assert_eq!(
        problems("", &files),
        ["src/a/tests.rs belongs to no target"]
    );
}

#[test]
fn a_unit_test_must_be_run_by_some_target() {
    for code in [
        "#[test] fn t() {}",
        "#[tokio::test(start_paused = true)] async fn t() {}",
        "proptest! { #[test] fn t() {} }",
    ] {
        let files = [
            ("src/lib.rs", "#[cfg(test)] mod tests;"),
            ("src/tests.rs", code),
            ("src/main.rs", "#[cfg(test)] mod tests;"),
        ];
        let expected = ["src/tests.rs has a test, but its target has `test = false`"];
        assert_eq!(problems("[lib]\ntest = false", &files[..2]), expected);
        assert_eq!(problems("[lib]\ntest = false", &files), [""; 0]);
    }
}

#[test]
fn only_rust_blocks_are_doctests() {
    for (tag, count) in [("", 1), ("no_run", 1), ("text", 0)] {
        let code = format!("//! ```{tag}\n//! x\n//! ```\n");
        let files = [("src/lib.rs", code.as_str())];
        assert_eq!(problems("[lib]\ndoctest = false", &files).len(), count);
        assert_eq!(problems("", &files), [""; 0]);
    }
}
