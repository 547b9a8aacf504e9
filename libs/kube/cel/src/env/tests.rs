use crate::{Activation, CompileError, Env, PER_CALL_LIMIT, Type};

fn error(source: &str) -> String {
    Env::new().compile(source).unwrap_err().to_string()
}

#[test]
fn errors_are_sorted_and_point_into_their_line() {
    let expected = "\
ERROR: <input>:1:5: found no matching overload for '_+_' applied to '(string, int)'
 | 'é' + 1 ==
 | .．..^
ERROR: <input>:2:2: undeclared reference to 'x' (in container '')
 |  x
 | .^";
    assert_eq!(error("'é' + 1 ==\n\tx"), expected);
}

#[test]
fn a_failing_constant_fails_instantiation() {
    let expected =
        CompileError::Instantiation("error parsing regexp: missing closing ): `(`".into());
    assert_eq!(Env::new().compile("'a'.find('(')").unwrap_err(), expected);
}

#[test]
fn optional_libraries_are_off_by_default() {
    for (source, env) in [
        ("[1].includes(1)", Env::new().stored()),
        (
            "JSONPatch{path: jsonpatch.escapeKey('a/b')}",
            Env::new().with_patch_types(),
        ),
        ("cel.bind(x, 1, x)", Env::new().with_bindings()),
    ] {
        assert!(error(source).contains("undeclared reference"), "{source}");
        assert!(env.compile(source).is_ok(), "{source}");
    }
}

#[test]
fn a_macro_variable_is_no_use_of_the_variable_that_it_hides() {
    let env = Env::new().variable("oldSelf", Type::Int);
    assert!(
        env.compile("[1].all(x, x > oldSelf)")
            .unwrap()
            .uses("oldSelf")
    );
    assert!(
        !env.compile("[1].all(oldSelf, oldSelf > 0)")
            .unwrap()
            .uses("oldSelf")
    );
}

#[test]
fn expressions_that_explode_are_rejected() {
    assert!(
        error(&"1".repeat(100_001))
            .ends_with("code point size exceeds limit: size: 100001, limit 100000")
    );
    assert!(error(&format!("1{}", "+1".repeat(40_000))).ends_with("max recursion depth exceeded"));
    assert!(
        error(&format!("optional.of(1){}", ".optMap(x, x)".repeat(60)))
            .contains("macro expansion exceeds limit")
    );
    assert!(error(&format!("[1]{}", ".map(x, {x: x})".repeat(60))).ends_with("are too complex"));
}

/// The API server's threads have twice this stack.
#[test]
fn the_deepest_expressions_fit_the_stack() {
    let nestings = [
        ("(", ")"),
        ("[", "]"),
        ("{1: ", "}"),
        ("!dyn(", ")"),
        ("[1].all(x, ", ")"),
        ("[1].map(x, true, ", ")"),
        ("false || true && !(", ")"),
        ("optional.of(1).optMap(x, ", ")"),
    ];
    let check = move || {
        for (open, close) in nestings {
            let compile = |depth| {
                Env::new().compile(&[&open.repeat(depth), "true", &close.repeat(depth)].concat())
            };
            let deepest = (1..260)
                .collect::<Vec<_>>()
                .partition_point(|depth| compile(*depth).is_ok());
            assert!((100..250).contains(&deepest), "{open}: {deepest}");
            let program = compile(deepest).unwrap();
            let evaluation = program.eval(&Activation::new(), PER_CALL_LIMIT);
            assert!(evaluation.result.is_ok(), "{open}");
            assert!(
                evaluation.cost <= program.estimate_cost(&|_| None).max,
                "{open}"
            );
            assert!(
                compile(3_000)
                    .unwrap_err()
                    .to_string()
                    .contains("recursion"),
                "{open}"
            );
        }
    };
    std::thread::Builder::new()
        .stack_size(8 << 20)
        .spawn(check)
        .unwrap()
        .join()
        .unwrap();
}
