//! Sends the question of `auth-url`. A 2xx lets the request pass, 401 and 403 reach the client, and anything else
//! is an error.

use std::time::Duration;

use http::{StatusCode, header};
use tokio::time::timeout;
use xebec_ingress_routes::access::ExternalCheck;
use xebec_ingress_routes::{ErrorReason, IngressBackend, RouteDecision, RoutedRequest};

use super::{AccessCheck, LOGIN_NEEDED, remove_fields};
use crate::message::request_body::RequestBody;
use crate::upstream::exchange::EndpointExchange;

const NO_SERVER: ErrorReason = ErrorReason::new(StatusCode::SERVICE_UNAVAILABLE, "auth-url leads nowhere");
const CHECK_FAILED: ErrorReason =
    ErrorReason::new(StatusCode::INTERNAL_SERVER_ERROR, "auth-url gave no verdict");
/// How long to read an answer's body, so that its connection can be used again.
const BODY_TIME: Duration = Duration::from_millis(20);

impl AccessCheck<'_> {
    pub(super) async fn ask_server(
        &mut self,
        rule: &IngressBackend,
        check: &ExternalCheck,
    ) -> Result<(), ErrorReason> {
        let server = rule.check_server.get().ok_or(NO_SERVER)?;
        let mut question = check.question(&self.request())?;
        let routed = RoutedRequest { head: &question, is_https: true, ..self.request() };
        let Ok(RouteDecision::Forward(plan)) = server.decide(&routed, &self.handler.table.load()) else {
            return Err(NO_SERVER);
        };
        question.uri = plan.target.map_or(question.uri, Into::into);
        let mut exchange = EndpointExchange::new(self.handler, server, self.client.arrival.pod_port);
        let (answer, lease) =
            exchange.send(&mut question, RequestBody::empty()).await.map_err(|_| CHECK_FAILED)?;
        let (answer, body) = answer.into_parts();
        let _ = timeout(BODY_TIME, lease.discard_body(body)).await;

        let fields = || answer.headers.iter().map(|(name, value)| (name.clone(), value.clone()));
        self.effects.fields.extend(
            fields().filter(|(name, _)| name == header::SET_COOKIE || name == header::WWW_AUTHENTICATE),
        );
        match answer.status {
            status if status.is_success() => {
                remove_fields(&mut self.head.headers, &check.copied_fields);
                self.head.headers.extend(fields().filter(|(name, _)| check.copied_fields.contains(name)));
                Ok(())
            }
            StatusCode::UNAUTHORIZED => {
                Err(self.redirect(check.sign_in_location(&self.request()), LOGIN_NEEDED))
            }
            StatusCode::FORBIDDEN => {
                Err(ErrorReason::new(StatusCode::FORBIDDEN, "auth-url refused the request"))
            }
            _ => Err(CHECK_FAILED),
        }
    }
}
