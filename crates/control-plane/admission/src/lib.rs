//! Admission webhooks and policies: what matches a request, and what it decides.
//!
//! Stored objects are compiled once into a [`Webhook`], [`Policy`] or [`PolicyBinding`]. Compiling never
//! fails: a defect shows when the part is used, and then the `failurePolicy` decides.
//!
//! This crate is pure. The API server calls webhooks, reads parameters and applies patches.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod expression;
mod expression_check;
mod matcher;
mod policy;
mod reinvocation;
mod request;
mod review;
mod webhook;

pub use expression::ExpressionInput;
pub use expression_check::{KindType, check_expressions, check_types};
pub use matcher::{RequestMatcher, SelectedObjects};
pub use policy::Policy;
pub use policy::binding::{ParamReference, PolicyBinding};
pub use policy::mutation::{Mutation, ObjectPatch};
pub use policy::verdict::{PolicyDenial, PolicyVerdict};
pub use reinvocation::ReinvocationTracker;
pub use request::{AdmissionRequest, Operation, RequestView, ServedVersion};
pub use review::{ReviewVersion, WebhookResponse};
pub use webhook::Webhook;
pub use xebec_cel::{AccessCheck, AccessDecision};
