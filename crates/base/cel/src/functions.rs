//! Finds the function for a call. Each family answers `None` to the calls that are not its own.

pub(crate) mod authorizer;
pub(crate) mod conversions;
mod corrections;
pub(crate) mod library;
mod lists;
mod operators;
mod optionals;
mod strings;
mod time;
pub(crate) mod urls;

use crate::cost::CostBudget;
use crate::error::EvalResult;
use crate::syntax::FunctionCall;
use crate::value::Value;

type CallResult<'a> = EvalResult<Option<Value<'a>>>;

/// Calls a function with evaluated arguments. The receiver of a method is the first.
pub(crate) fn call<'a>(
    call: &FunctionCall,
    args: &[Value<'a>],
    budget: &mut CostBudget,
) -> EvalResult<Value<'a>> {
    let families = [
        operators::call,
        strings::call,
        optionals::call,
        lists::call,
        conversions::call,
        time::call,
        urls::call,
        corrections::call,
    ];
    for family in families {
        if let Some(result) = family(&call.name, args, budget)? {
            return Ok(result);
        }
    }
    library::call(&call.name, call.is_method, args, budget)
}
