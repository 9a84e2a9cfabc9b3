//! Answers a registry's `WWW-Authenticate` challenge with a password or a bearer token.
//!
//! <https://distribution.github.io/distribution/spec/auth/token/>

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http_auth::{ChallengeParser, ChallengeRef};
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue, WWW_AUTHENTICATE};
use reqwest::{Method, Request, StatusCode};
use url::{Url, form_urlencoded};
use xebec_json::Value;

use super::http_client::{MAX_ANSWER_BYTES, read_document, require_success};
use super::retry::RequestFailure;
use super::{Credentials, Endpoint, HttpClient};
use crate::image::PullErrorKind;
use crate::image::go_json::JsonShape::{self, Struct, Text};
use crate::image::go_json::{self, DocumentSource};

const TOKEN_ANSWER: JsonShape = Struct(&[("token", Text), ("access_token", Text)]);

/// The `Authorization` header that answers a 401. `None` if the credentials fit no challenge.
pub(super) async fn answer_challenge(
    http: &HttpClient,
    headers: &HeaderMap,
    credentials: Option<&Credentials>,
) -> Result<Option<HeaderValue>, RequestFailure> {
    let authorization = match (find_challenge(headers, "Bearer"), credentials) {
        (_, Some(Credentials::RegistryToken(token))) => secret_header("Bearer", token),
        (Some(challenge), _) => {
            fetch_token(http, token_request(&http.endpoint, &challenge, credentials)?).await
        }
        (None, Some(Credentials::Basic { username, password })) => basic_header(username, password),
        (None, _) => return Ok(None),
    };
    authorization.map(Some)
}

fn find_challenge<'a>(headers: &'a HeaderMap, scheme: &str) -> Option<ChallengeRef<'a>> {
    let values = headers.get_all(WWW_AUTHENTICATE).iter().filter_map(|value| value.to_str().ok());
    values
        .flat_map(|value| ChallengeParser::new(value).map_while(Result::ok))
        .find(|challenge| challenge.scheme.eq_ignore_ascii_case(scheme))
}

fn token_request(
    endpoint: &Endpoint,
    challenge: &ChallengeRef<'_>,
    credentials: Option<&Credentials>,
) -> Result<Request, RequestFailure> {
    let parameter = |name: &str| {
        let (_, value) = challenge.params.iter().find(|(key, _)| key.eq_ignore_ascii_case(name))?;
        Some(value.to_unescaped())
    };
    let realm = parameter("realm").and_then(|realm| Url::parse(&realm).ok());
    let realm = realm.ok_or_else(|| denied("the registry names no valid token service"))?;
    if credentials.is_some() && endpoint.api_root.scheme() == "https" && realm.scheme() != "https" {
        return Err(denied(
            "the registry uses HTTPS, but its token service does not: no credentials were sent",
        ));
    }
    let scope = parameter("scope").unwrap_or_else(|| format!("repository:{}:pull", endpoint.repository));
    let service = parameter("service");
    let service = service.as_deref().map(|service| ("service", service));
    if let Some(Credentials::IdentityToken(token)) = credentials {
        let form = form_urlencoded::Serializer::new(String::new())
            .extend_pairs([("grant_type", "refresh_token"), ("refresh_token", token), ("client_id", "xebec")])
            .extend_pairs(service)
            .append_pair("scope", &scope)
            .finish();
        let mut request = Request::new(Method::POST, realm);
        request
            .headers_mut()
            .insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        *request.body_mut() = Some(form.into());
        return Ok(request);
    }
    let mut request = Request::new(Method::GET, realm);
    let scopes = scope.split(' ').map(|scope| ("scope", scope));
    request.url_mut().query_pairs_mut().extend_pairs(service).extend_pairs(scopes);
    if let Some(Credentials::Basic { username, password }) = credentials {
        request.headers_mut().insert(AUTHORIZATION, basic_header(username, password)?);
    }
    Ok(request)
}

async fn fetch_token(http: &HttpClient, request: Request) -> Result<HeaderValue, RequestFailure> {
    let response = http.send(request).await?;
    // OAuth 2 refuses a grant with 400.
    if response.status() == StatusCode::BAD_REQUEST {
        return Err(denied("the registry's token service answered 400 Bad Request"));
    }
    let body = read_document(require_success(response, "a token").await?, MAX_ANSWER_BYTES).await?;
    let body: Value = go_json::parse(&body, &TOKEN_ANSWER, DocumentSource::Outside).unwrap_or_default();
    let mut tokens = ["token", "access_token"].into_iter().filter_map(|key| body[key].as_str());
    let token = tokens.find(|token| !token.is_empty());
    secret_header("Bearer", token.ok_or_else(|| denied("the registry's token service sent no token"))?)
}

fn basic_header(username: &str, password: &str) -> Result<HeaderValue, RequestFailure> {
    secret_header("Basic", &BASE64_STANDARD.encode(format!("{username}:{password}")))
}

fn secret_header(scheme: &str, secret: &str) -> Result<HeaderValue, RequestFailure> {
    let header = HeaderValue::try_from(format!("{scheme} {secret}").into_bytes());
    let mut header = header.map_err(|_| denied("the token contains control characters"))?;
    header.set_sensitive(true);
    Ok(header)
}

fn denied(message: &str) -> RequestFailure {
    RequestFailure::permanent(PullErrorKind::Credentials, message)
}
