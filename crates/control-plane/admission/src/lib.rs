//! Admission webhooks and policies: what matches a request, and what it decides.
//!
//! Stored objects are compiled once into a [`Webhook`], [`Policy`] or [`PolicyBinding`]. The crate matches requests
//! against them, evaluates policies, and reads the AdmissionReviews of webhooks.
//!
//! [`quota`] and [`disruption`] have the arithmetic of ResourceQuotas and PodDisruptionBudgets, which the API server and
//! the controllers share.
//!
//! This crate is pure. The API server calls webhooks, reads parameters and applies patches.
//!
//! # Invariants
//!
//! - Compiling never fails. A defect shows when a request meets it, and the `failurePolicy` then decides. So a broken
//!   configuration affects only the requests that it matches.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

pub mod disruption;
mod expression;
mod expression_check;
mod matcher;
mod policy;
pub mod quota;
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
