use std::cell::RefCell;

use crate::{AccessCheck, Activation, Decision, Env, PER_CALL_LIMIT, Program, Type, Value};

fn compile(source: &str) -> Program {
    let env = Env::new().with_bindings().variable("variables", Type::Dyn);
    env.variable("authorizer", Type::authorizer())
        .compile(source)
        .unwrap()
}

fn shown<'a>(program: &'a Program, activation: &Activation<'a>) -> String {
    let result = program.eval(activation, PER_CALL_LIMIT).result;
    result.map_or_else(|error| error.to_string(), |value| value.to_string())
}

/// Binds `x` to `start`, then so many times to `step`, and ends with `end`.
fn iterated(start: &str, step: &str, times: usize, end: &str) -> String {
    format!(
        "cel.bind(x, {start}, {}{end}{})",
        format!("cel.bind(x, {step}, ").repeat(times),
        ")".repeat(times)
    )
}

#[test]
fn the_cost_limit_is_inclusive_and_not_absorbed() {
    let program = compile("[1, 2, 3].all(x, x > 0) || true");
    let activation = Activation::new();
    let cost = program.eval(&activation, PER_CALL_LIMIT).cost;
    assert_eq!(cost, 16);
    assert!(program.eval(&activation, cost).result.is_ok());
    assert!(
        program
            .eval(&activation, cost - 1)
            .result
            .unwrap_err()
            .is_cost_limit()
    );
}

#[test]
fn cheap_expressions_with_huge_values_are_cancelled() {
    let long = format!("'{}'", "a".repeat(20_000));
    for source in [
        iterated("[1]", "[x, x].map(y, dyn(y))", 60, "x == x"),
        iterated("dyn('aaaaaaaa')", "x + x", 60, "size(x)"),
        iterated(&format!("[{long}]"), "x + x", 60, "size(x)"),
        iterated("dyn(1)", "dyn([[[[[[[[x]]]]]]]])", 60, "x"),
        format!("{long}.replace('a', {long})"),
        format!("lists.range(20000).map(x, '').join({long})"),
    ] {
        let program = compile(&source);
        let result = program
            .eval(&Activation::new(), PER_CALL_LIMIT)
            .result
            .map(drop);
        assert!(result.unwrap_err().is_cost_limit(), "{source:.80}");
    }
}

#[test]
fn a_macro_builds_a_long_list_within_the_work_limit() {
    let program = compile("cel.bind(all, lists.range(30000), all.filter(x, x < size(all)).size())");
    assert_eq!(shown(&program, &Activation::new()), "30000");
}

#[test]
fn variables_are_evaluated_on_demand_and_once() {
    let (sum, failing, main) = (
        compile("[1, 2].sum()"),
        compile("1 / 0"),
        compile("variables.sum + variables.sum"),
    );
    let (reads_failing, reads_broken) = (compile("variables.failing"), compile("variables.broken"));
    let mut activation = Activation::new();
    activation.bind_variables([
        ("sum", Ok(&sum)),
        ("failing", Ok(&failing)),
        ("broken", Err("no")),
    ]);
    assert_eq!(shown(&main, &activation), "6");
    assert_eq!(activation.take_variables_cost(), 2);
    assert_eq!(shown(&main, &activation), "6");
    assert_eq!(activation.take_variables_cost(), 0);
    assert_eq!(
        shown(&reads_failing, &activation),
        r#"composited variable "failing" fails to evaluate: division by zero"#
    );
    assert_eq!(
        shown(&reads_broken, &activation),
        r#"composited variable "broken" fails to compile: no"#
    );
}

#[test]
fn a_variable_that_reads_itself_fails() {
    let check = || {
        let program = compile("variables.again");
        let mut activation = Activation::new();
        activation.bind_variables([("again", Ok(&program))]);
        assert!(shown(&program, &activation).ends_with("max recursion depth exceeded"));
    };
    std::thread::Builder::new()
        .stack_size(8 << 20)
        .spawn(check)
        .unwrap()
        .join()
        .unwrap();
}

#[test]
fn the_authorizer_gets_every_attribute() {
    let seen = RefCell::new(Vec::new());
    let authorizer = |check: &AccessCheck| {
        seen.borrow_mut().push(check.clone());
        Decision {
            allowed: true,
            ..Decision::default()
        }
    };
    let program = compile(
        "authorizer.serviceAccount('ns', 'sa').group('g').resource('r').fieldSelector('f=1').labelSelector('l').check('list').allowed()",
    );
    let mut activation = Activation::new();
    activation.bind_authorizer(&authorizer, AccessCheck::default());
    assert_eq!(shown(&program, &activation), "true");
    let expected = AccessCheck {
        service_account: Some(("ns".into(), "sa".into())),
        verb: "list".into(),
        group: "g".into(),
        resource: "r".into(),
        field_selector: "f=1".into(),
        label_selector: "l".into(),
        ..AccessCheck::default()
    };
    assert_eq!(*seen.borrow(), [expected]);
}

#[test]
fn a_later_binding_replaces_an_earlier_one() {
    let program = compile("variables");
    let mut activation = Activation::new();
    assert_eq!(
        shown(&program, &activation),
        "no such attribute(s): variables"
    );
    for (name, number) in [("a", 1), ("b", 2), ("variables", 3), ("variables", 4)] {
        activation.bind(name, Value::Int(number));
    }
    assert_eq!(shown(&program, &activation), "4");
}
