//! Migrates Events of `events.k8s.io` that an earlier version stored separately. They move to the
//! core Events, so that they are listed and expire like the others.

use std::future::ready;
use std::sync::Arc;

use futures::future::BoxFuture;
use xebec_apimachinery::error::ApiError;
use xebec_kinds::resource_table;
use xebec_state::{Key, Operation, Precondition, State, Transaction};

use super::require_active_namespace;
use crate::pipeline::WriteDecision;
use crate::store::codec;
use crate::{ApiServer, RequestContext, Target};

impl ApiServer {
    /// Moves all such Events. An Event is dropped if its namespace is gone or its name is taken.
    ///
    /// # Errors
    /// [`ApiError`] of the first Event that cannot be moved; others may already be moved.
    pub fn move_separate_events<'a>(
        &'a self,
        ctx: &'a RequestContext,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async move {
            let row = resource_table::stored_kind(xebec_model::event_v1::KIND);
            let state = self.state();
            let names = state.list(row.storage_name(), None);
            let targets: Vec<Target> =
                names.map(|(namespace, name, _)| Target::object(row, namespace, name)).collect();
            for target in targets {
                self.proposer().commit(ctx, |state| ready(decide(&state, &target))).await?;
            }
            Ok(())
        })
    }
}

fn decide(state: &Arc<State>, separate: &Target) -> Result<WriteDecision<()>, ApiError> {
    let from = separate.key();
    let target = separate.stored();
    let Some(entry) = state.get(&from) else { return Ok(WriteDecision::without_changes(())) };
    let mut preconditions = vec![Precondition::AtRevision(from.clone(), entry.revision)];
    let mut operations = vec![Operation::Delete(from)];
    let to: Key = target.key();
    if let (Ok(namespace), None, Some(form)) =
        (require_active_namespace(state, &target), state.get(&to), separate.row.stored_as)
    {
        let mut event = codec::decode(entry)?;
        (form.encode)(&mut event);
        preconditions.extend(namespace);
        preconditions.push(Precondition::Absent(to.clone()));
        operations.push(codec::put(to, &event));
    }
    let transaction = Transaction { preconditions, operations, ..Transaction::default() };
    Ok(WriteDecision { transaction, finish: Box::new(|_| ()) })
}
