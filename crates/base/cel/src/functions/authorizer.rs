//! The `authorizer` of policies: `authorizer.group('apps').resource('deployments').check('get').allowed()`.

use std::sync::Arc;

use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};
use crate::value::Value;

/// As in Kubernetes, an expression can afford two checks.
const CHECK_UNITS: usize = 350_000;
/// The cost of copying a question, without its texts.
const COPY_UNITS: usize = 10;

/// The question whether a user may do something. Parts that are not asked about are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessCheck {
    /// The namespace and name of a service account to ask about, instead of the requester.
    pub service_account: Option<(String, String)>,
    /// A URL path to ask about, instead of a resource.
    pub path: Option<String>,
    /// The verb, such as `get`.
    pub verb: String,
    /// The API group.
    pub group: String,
    /// The plural name of the resource.
    pub resource: String,
    /// The subresource.
    pub subresource: String,
    /// The namespace.
    pub namespace: String,
    /// The name of the object.
    pub name: String,
    /// The field selector, unparsed.
    pub field_selector: String,
    /// The label selector, unparsed.
    pub label_selector: String,
}

/// The answer to an [`AccessCheck`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessDecision {
    /// Whether the user may do it.
    pub allowed: bool,
    /// Why, if that is known.
    pub reason: String,
}

pub(crate) struct Authorizer<'a> {
    pub(crate) request: Arc<AccessCheck>,
    pub(crate) authorize: &'a dyn Fn(&AccessCheck) -> AccessDecision,
}

impl Authorizer<'_> {
    pub(crate) fn call<'a>(
        &self,
        name: &str,
        args: &[Value<'a>],
        budget: &mut CostBudget,
    ) -> EvalResult<Value<'a>> {
        match (name, args) {
            ("allowed", [Value::Decision(decision)]) => Ok(Value::Bool(decision.allowed)),
            ("reason", [Value::Decision(decision)]) => {
                budget.charge_bytes(decision.reason.len()).map(|()| Value::string(&decision.reason))
            }
            ("errored", [Value::Decision(_)]) => Ok(Value::Bool(false)),
            ("error", [Value::Decision(_)]) => Ok(Value::borrowed("")),
            ("check", [Value::Check(check), Value::String(verb)]) => {
                budget.charge(CHECK_UNITS)?;
                let check = AccessCheck { verb: verb.to_string(), ..AccessCheck::clone(check) };
                Ok(Value::Decision(Arc::new((self.authorize)(&check))))
            }
            (_, [Value::Check(check), rest @ ..]) => {
                budget.charge(COPY_UNITS)?;
                budget
                    .charge_bytes(check.text_bytes() + rest.iter().map(Value::text_bytes).sum::<usize>())?;
                Ok(Value::Check(Arc::new(AccessCheck::clone(check).narrow(name, rest)?)))
            }
            _ => Err(EvalError::no_overload()),
        }
    }
}

impl AccessCheck {
    fn narrow(mut self, part: &str, args: &[Value<'_>]) -> EvalResult<Self> {
        let [Value::String(text), rest @ ..] = args else { return Err(EvalError::no_overload()) };
        let text = text.to_string();
        match (part, rest) {
            ("path" | "resource", []) if text.trim().is_empty() => {
                return Err(EvalError::Failed(format!("{part} must not be empty")));
            }
            ("serviceAccount", [Value::String(name)]) => {
                self.service_account = Some((text, name.to_string()))
            }
            ("path", []) => self.path = Some(text),
            ("group", []) => self.group = text,
            ("resource", []) => self.resource = text,
            ("subresource", []) => self.subresource = text,
            ("namespace", []) => self.namespace = text,
            ("name", []) => self.name = text,
            ("fieldSelector", []) => self.field_selector = text,
            ("labelSelector", []) => self.label_selector = text,
            _ => return Err(EvalError::no_overload()),
        }
        Ok(self)
    }

    fn text_bytes(&self) -> usize {
        let account = self.service_account.iter().flat_map(|(namespace, name)| [namespace, name]);
        let target = [&self.group, &self.resource, &self.subresource, &self.namespace, &self.name];
        account
            .chain(&self.path)
            .chain(target)
            .chain([&self.field_selector, &self.label_selector])
            .map(String::len)
            .sum()
    }
}
