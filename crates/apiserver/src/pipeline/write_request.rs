//! What the stages of a write share: [`WriteRequest`] for all attempts, [`AdmissionContext`] for one.

use std::sync::Arc;

use jiff::Timestamp;
use xebec_state::State;

use super::dynamic_admission::ResponseCache;
use crate::{ApiServer, ApiServerSettings, RequestContext, Target};

/// What stays the same when a write is decided again. This includes the time, so that an unchanged
/// object gives the same input for webhooks, and their earlier responses still apply.
pub(crate) struct WriteRequest<'a> {
    server: &'a ApiServer,
    ctx: &'a RequestContext,
    requested: &'a Target,
    stored: Target,
    now: Timestamp,
    responses: ResponseCache,
}

impl<'a> WriteRequest<'a> {
    pub(crate) fn new(server: &'a ApiServer, ctx: &'a RequestContext, requested: &'a Target) -> Self {
        let (stored, now) = (requested.stored(), server.settings().clock.now());
        Self { server, ctx, requested, stored, now, responses: ResponseCache::default() }
    }

    /// The context for deciding the write on a state.
    pub(crate) fn on(&'a self, state: &'a Arc<State>) -> AdmissionContext<'a> {
        let Self { server, ctx, requested, stored, now, responses } = self;
        AdmissionContext { server, ctx, target: stored, requested, state, now: *now, responses }
    }
}

/// One attempt to decide a write.
#[derive(Clone, Copy)]
pub(crate) struct AdmissionContext<'a> {
    pub(crate) server: &'a ApiServer,
    pub(crate) ctx: &'a RequestContext,
    /// The target in the form that the stages work on.
    pub(crate) target: &'a Target,
    /// The target in the version that the client used.
    pub(crate) requested: &'a Target,
    pub(crate) state: &'a Arc<State>,
    pub(crate) now: Timestamp,
    pub(crate) responses: &'a ResponseCache,
}

impl AdmissionContext<'_> {
    pub(crate) fn settings(&self) -> &ApiServerSettings {
        self.server.settings()
    }
}
