//! [`Webhook`]: one entry of a mutating or validating webhook configuration.

use std::time::Duration;

use serde_json::Value;
use xebec_api::object::Object;
use xebec_cel::Type;

use crate::expression::{MatchConditions, request_environment};
use crate::fields::{items, text, top_level};
use crate::{ExpressionInput, RequestMatcher, ReviewVersion};

const DEFAULT_TIMEOUT_SECONDS: u64 = 10;
const MAX_TIMEOUT_SECONDS: u64 = 30;

/// A compiled webhook.
#[derive(Debug)]
pub struct Webhook {
    /// The name of its configuration.
    pub configuration: String,
    /// Its position in the configuration.
    pub index: usize,
    /// Its own name.
    pub name: String,
    /// The requests that it is called for.
    pub matcher: RequestMatcher,
    /// Its `clientConfig`.
    pub client_config: Value,
    /// The first of its `admissionReviewVersions` that is known.
    pub review_version: Option<ReviewVersion>,
    /// How long a call may take.
    pub timeout: Duration,
    /// Whether a request goes on after a failed call.
    pub ignores_failures: bool,
    /// Whether it is called again if others change the object after it.
    pub is_reinvoked: bool,
    /// Whether it has no side effects in a dry run.
    pub supports_dry_run: bool,
    pub(crate) conditions: MatchConditions,
}

impl Webhook {
    /// Compiles the webhooks of a configuration, in their order.
    #[must_use]
    pub fn compile_all(configuration: &Object) -> Vec<Self> {
        let environment = request_environment(&Type::Dyn);
        let webhooks = items(top_level(configuration, "webhooks")).enumerate().map(|(index, webhook)| {
            let seconds = webhook["timeoutSeconds"].as_u64().unwrap_or(DEFAULT_TIMEOUT_SECONDS);
            Self {
                configuration: configuration.name().to_owned(),
                index,
                name: text(&webhook["name"]).to_owned(),
                matcher: RequestMatcher::new(webhook, "rules"),
                client_config: webhook["clientConfig"].clone(),
                review_version: items(&webhook["admissionReviewVersions"])
                    .map(text)
                    .find_map(ReviewVersion::parse),
                timeout: Duration::from_secs(seconds.clamp(1, MAX_TIMEOUT_SECONDS)),
                ignores_failures: webhook["failurePolicy"] == "Ignore",
                is_reinvoked: webhook["reinvocationPolicy"] == "IfNeeded",
                supports_dry_run: matches!(text(&webhook["sideEffects"]), "None" | "NoneOnDryRun"),
                conditions: MatchConditions::compile(&environment, &format!("webhooks[{index}]"), webhook),
            }
        });
        webhooks.collect()
    }

    /// Whether its match conditions ask for a call.
    ///
    /// # Errors
    /// Why a condition failed, unless the webhook ignores failures.
    pub fn conditions_hold(&self, input: ExpressionInput<'_>) -> Result<bool, String> {
        self.conditions
            .hold(input)
            .or_else(|error| if self.ignores_failures { Ok(false) } else { Err(error) })
    }
}
