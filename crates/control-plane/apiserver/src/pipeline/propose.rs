//! Stage 9: decides a write, proposes it, and decides again if the state changed.
//!
//! ```text
//!        ┌──────────── barrier ◄── refused, or nothing to write on a state that may be stale
//!        ▼                                 ▲
//!  state ────► decide ─────► transaction ─► propose ─► applied ─► response
//!                                              │
//!                                           unknown ─► barrier ─► was it applied? ─► yes ─► response
//! ```
//!
//! Invariants:
//!
//! - Every transaction has preconditions on what it read, so a proposal that is still in flight
//!   when it is decided again cannot be applied twice.
//! - A response without a proposal (a refusal, no change, or a dry run) is decided on a state that
//!   includes every write acknowledged before the request.

use std::sync::Arc;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_state::{ProposalId, RefusalReason, State, Transaction, TransactionReply};

use super::proposal_outcome::{ProposalOutcome, find_outcome};
use crate::clock::IdGenerator;
use crate::{RequestContext, Store, StoreError};

/// How often a write is decided before the caller gets a conflict.
const MAX_ATTEMPTS: usize = 32;

/// A decided write, and how to build the response once it is applied.
pub(crate) struct WriteDecision<T> {
    /// The transaction. Without operations nothing is proposed.
    pub(crate) transaction: Transaction,
    /// Builds the response from the revisions of the operations, which are empty if nothing was
    /// proposed.
    pub(crate) finish: ResponseBuilder<T>,
}

type ResponseBuilder<T> = Box<dyn FnOnce(&[u64]) -> T + Send>;

impl<T: 'static> WriteDecision<T> {
    /// A decision that changes nothing.
    pub(crate) fn without_changes(response: T) -> Self
    where
        T: Send,
    {
        Self { transaction: Transaction::default(), finish: Box::new(|_| response) }
    }
}

/// A proposal with an unknown outcome.
struct PendingProposal<T> {
    transaction: Transaction,
    id: ProposalId,
    /// The revision at which it was decided.
    base: u64,
    finish: ResponseBuilder<T>,
}

/// The result of one proposal.
enum ProposalResult<T> {
    Done(T),
    /// The state has changed: decide again.
    StateChanged,
    Unknown(PendingProposal<T>, String),
}

/// Turns the decisions of a verb into entries of the log.
#[derive(Clone, Copy)]
pub(crate) struct Proposer<'a> {
    pub(crate) store: &'a dyn Store,
    pub(crate) ids: &'a dyn IdGenerator,
}

impl Proposer<'_> {
    /// Decides and proposes until the write is applied or fails permanently.
    pub(crate) async fn commit<T, D>(
        self,
        ctx: &RequestContext,
        mut decide: impl FnMut(Arc<State>) -> D + Send,
    ) -> Result<T, ApiError>
    where
        D: Future<Output = Result<WriteDecision<T>, ApiError>>,
    {
        let mut unknown: Vec<PendingProposal<T>> = Vec::new();
        let mut fresh = false;
        for _ in 0..MAX_ATTEMPTS {
            let state = self.store.state();
            if let Some(response) = find_applied(&state, &mut unknown)? {
                return Ok(response);
            }
            let decision = match decide(state.clone()).await {
                Ok(decision) if !ctx.dry_run && !decision.transaction.operations.is_empty() => decision,
                unproposed => {
                    if !fresh {
                        self.store.barrier().await.map_err(|error| still_unknown(error.into(), &unknown))?;
                        fresh = true;
                        if self.store.state().revision() != state.revision() {
                            continue;
                        }
                    }
                    return unproposed.map(|decision| (decision.finish)(&[]));
                }
            };
            let result = self.propose_once(ctx, decision, state.revision()).await;
            let result = result.map_err(|error| still_unknown(error, &unknown))?;
            match result {
                ProposalResult::Done(response) => return Ok(response),
                ProposalResult::StateChanged => {
                    self.store.barrier().await.map_err(|error| still_unknown(error.into(), &unknown))?
                }
                ProposalResult::Unknown(attempt, detail) => {
                    self.store.barrier().await.map_err(|_| unknown_outcome(&detail))?;
                    unknown.push(attempt);
                }
            }
            fresh = true;
        }
        if !unknown.is_empty() {
            return Err(unknown_outcome("too many concurrent changes to the same objects"));
        }
        let message = "too many concurrent changes to the same objects: try again";
        Err(ApiError::new(Reason::Conflict, message))
    }

    async fn propose_once<T>(
        &self,
        ctx: &RequestContext,
        decision: WriteDecision<T>,
        base: u64,
    ) -> Result<ProposalResult<T>, ApiError> {
        debug_assert!(!ctx.dry_run, "a dry run is never proposed");
        debug_assert!(!decision.transaction.preconditions.is_empty(), "a proposal cannot be applied twice");
        let id = self.ids.proposal();
        let transaction = Transaction { fence: ctx.fence, id: Some(id), ..decision.transaction };
        match self.store.propose(transaction.clone()).await {
            Ok(TransactionReply::Applied { revisions }) => {
                Ok(ProposalResult::Done((decision.finish)(&revisions)))
            }
            Ok(TransactionReply::Refused(RefusalReason::Fenced { term })) => Err(term_ended_error(term)),
            Ok(TransactionReply::Refused(RefusalReason::Precondition { .. })) => {
                Ok(ProposalResult::StateChanged)
            }
            Err(StoreError::Unknown(detail)) => Ok(ProposalResult::Unknown(
                PendingProposal { transaction, id, base, finish: decision.finish },
                detail,
            )),
            Err(error) => Err(error.into()),
        }
    }
}

/// The response of the first pending proposal that turns out to be applied.
fn find_applied<T>(state: &State, unknown: &mut Vec<PendingProposal<T>>) -> Result<Option<T>, ApiError> {
    for index in 0..unknown.len() {
        let PendingProposal { transaction, id, base, .. } = &unknown[index];
        match find_outcome(state, transaction, *id, *base) {
            ProposalOutcome::Applied(revisions) => {
                return Ok(Some((unknown.swap_remove(index).finish)(&revisions)));
            }
            ProposalOutcome::Unknown => return Err(unknown_outcome("its events are no longer available")),
            ProposalOutcome::NotApplied => {}
        }
    }
    Ok(None)
}

fn unknown_outcome(detail: &str) -> ApiError {
    StoreError::Unknown(detail.to_owned()).into()
}

/// The error says that the last proposal was not applied. Earlier ones may still be applied.
fn still_unknown<T>(error: ApiError, unknown: &[PendingProposal<T>]) -> ApiError {
    if error.reason == Reason::ServiceUnavailable && !unknown.is_empty() {
        return unknown_outcome(&error.message);
    }
    error
}

fn term_ended_error(term: u64) -> ApiError {
    let message = format!("this master is no longer the leader (current term: {term}): nothing was changed");
    ApiError::new(Reason::Conflict, message)
}
