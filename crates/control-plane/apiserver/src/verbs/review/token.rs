//! TokenReview: the user of a token. An invalid token is a regular response, not an error.

use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::token_review::spec;
use xebec_state::State;

use crate::Authentication;

pub(super) async fn evaluate(
    authentication: Authentication<'_>,
    state: &State,
    review: &Object,
) -> Result<Value, ApiError> {
    let token = spec::TOKEN.get(review);
    if token.is_empty() {
        let cause = FieldError::required(spec::TOKEN.to_string(), "the token to review");
        return Err(ApiError::invalid("authentication.k8s.io", review.kind(), "", vec![cause]));
    }
    let issuer = &authentication.settings.token_issuer;
    let mut audiences: Vec<&str> = spec::AUDIENCES.get(review).collect();
    if audiences.is_empty() {
        audiences.push(issuer);
    }
    // A login is valid for the API server only.
    let login =
        if audiences.contains(&issuer.as_str()) { authentication.log_in(token, None).await } else { None };
    let outcome = match login {
        Some(user) => user.map(|user| (user, vec![issuer.clone()])),
        None => authentication.authenticate_token(token, &audiences, state),
    };
    Ok(match outcome {
        Ok((user, audiences)) => {
            json!({"authenticated": true, "user": user.to_user_info(), "audiences": audiences})
        }
        Err(error) => json!({"authenticated": false, "error": error.message}),
    })
}
