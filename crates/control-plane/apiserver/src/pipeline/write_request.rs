//! What admission works with: [`AdmissionControl`] for all requests, [`WriteRequest`] for all attempts of
//! one, [`AdmissionContext`] for one attempt.
//!
//! A plugin gets only the context, so it reads one state and its history, and cannot write, watch or reach a node.

use std::ops::ControlFlow;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use jiff::Timestamp;
use xebec_apimachinery::error::ApiError;
use xebec_history::{HistoryQuery, HistoryRecord};
use xebec_state::State;

use super::dynamic_admission::{AdmissionRegistry, ResponseCache};
use super::quota::MeasuredObjects;
use crate::authentication::service_account::TokenKeys;
use crate::history::visit_records;
use crate::{ApiServerSettings, Authorizer, RequestContext, ServedKinds, Store, Target};

/// The parts of a server that admission uses.
#[derive(Clone, Copy)]
pub struct AdmissionControl<'a> {
    pub(crate) store: &'a dyn Store,
    pub(crate) settings: &'a ApiServerSettings,
    pub(crate) authorizer: &'a Authorizer,
    pub(crate) kinds: &'a ServedKinds,
    pub(crate) registry: &'a AdmissionRegistry,
    pub(crate) measured: &'a MeasuredObjects,
    pub(crate) token_keys: &'a ArcSwapOption<TokenKeys>,
}

/// What stays the same when a write is decided again. This includes the time, so that an unchanged
/// object gives the same input for webhooks, and their earlier responses still apply.
pub(crate) struct WriteRequest<'a> {
    control: AdmissionControl<'a>,
    ctx: &'a RequestContext,
    requested: &'a Target,
    stored: Target,
    now: Timestamp,
    responses: ResponseCache,
}

impl<'a> WriteRequest<'a> {
    pub(crate) fn new(control: AdmissionControl<'a>, ctx: &'a RequestContext, requested: &'a Target) -> Self {
        let stored = requested.stored();
        let now = control.settings.clock.now();
        Self { control, ctx, requested, stored, now, responses: ResponseCache::default() }
    }

    /// The context for deciding the write on a state.
    pub(crate) fn on(&'a self, state: &'a Arc<State>) -> AdmissionContext<'a> {
        let Self { control, ctx, requested, stored, now, responses } = self;
        let AdmissionControl { store, settings, authorizer, kinds, registry, measured, token_keys } =
            *control;
        AdmissionContext {
            history: HistoryAccess(store),
            settings,
            authorizer,
            kinds,
            registry,
            measured,
            token_keys,
            ctx,
            target: stored,
            requested,
            state,
            now: *now,
            responses,
        }
    }
}

/// One attempt to decide a write.
#[derive(Clone, Copy)]
pub(crate) struct AdmissionContext<'a> {
    pub(super) history: HistoryAccess<'a>,
    pub(crate) settings: &'a ApiServerSettings,
    pub(crate) authorizer: &'a Authorizer,
    pub(crate) kinds: &'a ServedKinds,
    pub(super) registry: &'a AdmissionRegistry,
    pub(super) measured: &'a MeasuredObjects,
    pub(super) token_keys: &'a ArcSwapOption<TokenKeys>,
    pub(crate) ctx: &'a RequestContext,
    /// The target in the form that the stages work on.
    pub(crate) target: &'a Target,
    /// The target in the version that the client used.
    pub(crate) requested: &'a Target,
    pub(crate) state: &'a Arc<State>,
    pub(crate) now: Timestamp,
    pub(crate) responses: &'a ResponseCache,
}

/// The part of the store that a plugin may use.
#[derive(Clone, Copy)]
pub(super) struct HistoryAccess<'a>(&'a dyn Store);

impl HistoryAccess<'_> {
    /// As [`visit_records`], for the namespace with this uid.
    pub(super) async fn visit(
        self,
        query: HistoryQuery,
        namespace_uid: &str,
        visit: impl FnMut(HistoryRecord) -> ControlFlow<()>,
    ) -> Result<(), ApiError> {
        visit_records(self.0, query, Some(namespace_uid), visit).await.map(drop)
    }
}
