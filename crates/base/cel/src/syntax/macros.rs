//! Recognizes what only looks like a call or a field: macros, namespaced functions and type names.

use super::{AccessMode, Comprehension, Expr, ExprKind, FunctionCall, MacroKind};
use crate::checker::signatures;
use crate::types::QUALIFIED_TYPE_NAMES;
use crate::value::Value;

type Expansion = Result<ExprKind, &'static str>;

/// `operand.field`.
pub(super) fn expand_field(operand: Expr, field: &str, mode: AccessMode) -> ExprKind {
    let is_named = |name: &&str| {
        name.rsplit_once('.').is_some_and(|(package, last)| {
            last == field && operand.qualified_name().as_deref() == Some(package)
        })
    };
    match QUALIFIED_TYPE_NAMES.into_iter().find(is_named) {
        Some(name) => ExprKind::Literal(Value::Type(name.into())),
        None => ExprKind::Select(operand, field.to_owned(), mode),
    }
}

/// `name(args)`.
pub(super) fn expand_function(name: &str, mut args: Vec<Expr>) -> Expansion {
    if name != "has" || args.len() != 1 {
        return Ok(ExprKind::Call(FunctionCall { name: name.to_owned(), is_method: false, args }));
    }
    match *args.remove(0).kind {
        ExprKind::Select(operand, field, _) => Ok(ExprKind::Select(operand, field, AccessMode::Presence)),
        _ => Err("invalid argument to has() macro"),
    }
}

/// `receiver.name(args)`.
pub(super) fn expand_method(receiver: Expr, name: &str, mut args: Vec<Expr>) -> Expansion {
    if receiver.as_ident() == Some("cel") && name == "bind" {
        return expand_bind(
            args.try_into().map_err(|_| "cel.bind() takes a name, a value and an expression")?,
        );
    }
    if let Some((kind, variables)) = find_macro(name, args.len()) {
        let names = args.drain(..variables).map(|arg| arg.as_ident().map(str::to_owned));
        let names = names.collect::<Option<_>>().ok_or("argument must be a simple name")?;
        let body = args.pop().expect("every macro has more arguments than variables");
        return Ok(ExprKind::Comprehension(Box::new(Comprehension {
            kind,
            range: receiver,
            names,
            filter: args.pop(),
            body,
        })));
    }
    let qualified = receiver.as_ident().map(|namespace| format!("{namespace}.{name}"));
    if let Some(qualified) = qualified.filter(|qualified| signatures::is_declared(qualified)) {
        return expand_function(&qualified, args);
    }
    args.insert(0, receiver);
    Ok(ExprKind::Call(FunctionCall { name: name.to_owned(), is_method: true, args }))
}

/// `cel.bind(name, value, body)` is `optional.of(value).optMap(name, body).value()`.
fn expand_bind([name, value, body]: [Expr; 3]) -> Expansion {
    let node = |kind| Expr::new(name.offset, kind);
    let names = vec![name.as_ident().ok_or("argument must be a simple name")?.to_owned()];
    let range = node(expand_function("optional.of", vec![value])?);
    let mapped = Comprehension { kind: MacroKind::OptMap, range, names, filter: None, body };
    expand_method(node(ExprKind::Comprehension(Box::new(mapped))), "value", Vec::new())
}

/// The macro and the number of its variables.
fn find_macro(name: &str, args: usize) -> Option<(MacroKind, usize)> {
    Some(match (name, args) {
        ("all", 2 | 3) => (MacroKind::All, args - 1),
        ("exists", 2 | 3) => (MacroKind::Exists, args - 1),
        ("exists_one" | "existsOne", 2 | 3) => (MacroKind::ExistsOne, args - 1),
        ("filter", 2) => (MacroKind::Filter, 1),
        ("sortBy", 2) => (MacroKind::SortBy, 1),
        ("map", 2 | 3) => (MacroKind::TransformList, 1),
        ("transformList", 3 | 4) => (MacroKind::TransformList, 2),
        ("transformMap", 3 | 4) => (MacroKind::TransformMap, 2),
        ("transformMapEntry", 3 | 4) => (MacroKind::TransformMapEntry, 2),
        ("optMap", 2) => (MacroKind::OptMap, 1),
        ("optFlatMap", 2) => (MacroKind::OptFlatMap, 1),
        _ => return None,
    })
}
