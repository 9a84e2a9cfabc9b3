//! The result of a verb that creates an object if it is missing, and otherwise changes it.

use xebec_apimachinery::object::Object;

use crate::pipeline::WriteDecision;

/// An object as it was stored.
pub(crate) struct WrittenObject {
    pub(crate) object: Object,
    pub(crate) is_created: bool,
}

impl WrittenObject {
    /// The same decision, with a result that tells which of the two it was.
    pub(super) fn from_decision(decision: WriteDecision<Object>, is_created: bool) -> WriteDecision<Self> {
        let WriteDecision { transaction, finish } = decision;
        let finish = move |revisions: &[u64]| Self { object: finish(revisions), is_created };
        WriteDecision { transaction, finish: Box::new(finish) }
    }
}
