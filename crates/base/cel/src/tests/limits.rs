//! No expression hangs, fills the memory or overflows the stack.

use xebec_json::json;

use super::{assert_fails, evaluate};
use crate::syntax::parser::MAX_NESTING;
use crate::{Activation, CostBudget, EvalError, Program};

#[test]
fn costly_expressions_are_stopped() {
    let shared_tree = format!("[1]{}", ".map(x, [x, x])".repeat(50));
    for source in [
        "lists.range(725).all(x, lists.range(725).all(y, x >= 0)) || true",
        "lists.range(9223372036854775807)",
        "object.text.replace('a', object.text)",
        "lists.range(1000).map(n, '').join(object.text)",
        "object.text.indexOf(object.text)",
        "object.text.findAll('a')",
        "object.text.matches(object.text)",
        "'%.99999999999f'.format([1.0])",
        &format!("['a']{}", ".map(x, x + x)".repeat(50)),
        &format!("{shared_tree} == {shared_tree}"),
        &shared_tree,
    ] {
        assert_eq!(evaluate(source).err(), Some(EvalError::CostLimit.to_string()), "{source}");
    }
}

#[test]
fn a_macro_pays_only_for_the_items_that_it_reads() {
    let source = "[lists.range(2000)].all(items, items.all(x, items.exists(y, y <= x)))";
    assert_eq!(evaluate(source), Ok(json!(true)));
}

#[test]
fn a_panic_of_the_library_ends_the_expression() {
    assert_fails(evaluate("'%.70000f'.format([1.0]) == '' || true"), "operation cancelled");
}

#[test]
fn expressions_share_a_budget() {
    let program = Program::parse("lists.range(60).size()").expect("valid");
    let activation = Activation::default();
    let mut budget = CostBudget::new(100);
    assert_eq!(program.evaluate(&activation, &mut budget), Ok(json!(60)));
    assert_eq!(program.evaluate(&activation, &mut budget), Err(EvalError::BudgetExhausted));
}

/// Leaves a quarter of a worker's 2 MiB to the callers.
fn on_small_stack(test: fn()) {
    std::thread::Builder::new().stack_size(1536 << 10).spawn(test).expect("a thread").join().expect("passes");
}

#[test]
fn nesting_is_bounded() {
    on_small_stack(|| {
        let leaf = format!("'A'.lowerAscii().matches('{}a{}')", "(".repeat(31), ")*".repeat(31));
        for (open, close) in [
            ("[1].all(x, ", ")"),
            ("(", ")"),
            ("dyn(", ")"),
            ("!", ""),
            ("", " == true"),
            ("false ? false : ", ""),
            ("{true: true}[", "]"),
            ("optional.none().orValue(", ")"),
        ] {
            let nest = |levels| format!("{}{leaf}{}", open.repeat(levels), close.repeat(levels));
            assert_eq!(evaluate(&nest(MAX_NESTING - 4)), Ok(json!(true)), "{open}{close}");
            assert_fails(evaluate(&nest(2_000)), "recursion limit exceeded");
        }
        for (open, close) in [("[", "]"), ("{1: ", "}"), ("optional.of(", ")"), ("[1].map(x, ", ")")] {
            let source = format!("{}1{}", open.repeat(MAX_NESTING - 1), close.repeat(MAX_NESTING - 1));
            assert_fails(evaluate(&source), "nested deeper");
        }
        assert_eq!(evaluate(&["true"; 5_000].join("&&")), Ok(json!(true)));
        assert_fails(evaluate(&" ".repeat(100_001)), "size exceeds limit");
    });
}

#[test]
fn a_cycle_of_variables_fails() {
    on_small_stack(|| {
        let program = Program::parse("variables.a").expect("valid");
        let mut activation = Activation::default();
        activation.bind_variable("a", Ok(&program));
        let result = program.evaluate(&activation, &mut CostBudget::new(10_000));
        assert_fails(result.map_err(|error| error.to_string()), "fails to evaluate");
    });
}
