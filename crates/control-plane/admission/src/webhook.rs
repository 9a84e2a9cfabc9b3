//! [`Webhook`]: one entry of a mutating or validating webhook configuration.

use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_cel::Type;
use xebec_json::Value;
use xebec_model::{FailurePolicy, ReinvocationPolicy, webhook, webhook_configuration};

use crate::expression::{MatchConditions, request_environment};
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
        let webhooks =
            webhook_configuration::WEBHOOKS.get(configuration).enumerate().map(|(index, webhook)| {
                let seconds =
                    webhook::TIMEOUT_SECONDS.find(webhook).and_then(|seconds| seconds.try_into().ok());
                let seconds = seconds.unwrap_or(DEFAULT_TIMEOUT_SECONDS);
                Self {
                    configuration: configuration.name().to_owned(),
                    index,
                    name: webhook::NAME.get(webhook).to_owned(),
                    matcher: RequestMatcher::for_webhook(webhook),
                    client_config: webhook::CLIENT_CONFIG.get(webhook).json().clone(),
                    review_version: webhook::ADMISSION_REVIEW_VERSIONS
                        .get(webhook)
                        .find_map(ReviewVersion::parse),
                    timeout: Duration::from_secs(seconds.clamp(1, MAX_TIMEOUT_SECONDS)),
                    ignores_failures: webhook::FAILURE_POLICY.is(webhook, FailurePolicy::Ignore),
                    is_reinvoked: webhook::REINVOCATION_POLICY.is(webhook, ReinvocationPolicy::IfNeeded),
                    supports_dry_run: matches!(webhook::SIDE_EFFECTS.get(webhook), "None" | "NoneOnDryRun"),
                    conditions: MatchConditions::compile(
                        &environment,
                        &format!("webhooks[{index}]"),
                        webhook::MATCH_CONDITIONS.get(webhook),
                    ),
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
