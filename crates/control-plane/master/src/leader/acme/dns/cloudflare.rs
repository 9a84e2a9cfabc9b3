//! TXT records by version 4 of Cloudflare's API, with a token.

use std::iter::successors;

use http::Response;
use http::header::CONTENT_TYPE;
use http_body_util::{BodyExt as _, Limited};
use reqwest::{Client, RequestBuilder, Url};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use xebec_json::json;
use xebec_transport::error::with_causes;

use super::{ChallengeRecord, RecordChange, TTL_SECONDS};
use crate::leader::acme::settings::SettingsError;
use crate::leader::acme::transport::{MAX_RESPONSE_BYTES, client_builder};

const API_URL: &str = "https://api.cloudflare.com/client/v4";

#[derive(Debug, thiserror::Error)]
pub(in crate::leader::acme) enum CloudflareError {
    #[error("the leader cannot reach Cloudflare: {0}")]
    Unreachable(String),
    #[error("Cloudflare answers {0}: check that cloudflare-token may read the zone and edit its DNS")]
    Refused(String),
    #[error("cloudflare-token sees no zone with this name: give it the permission to read that zone")]
    NoZone,
}

impl From<reqwest::Error> for CloudflareError {
    fn from(error: reqwest::Error) -> Self {
        Self::Unreachable(with_causes(&error.without_url()))
    }
}

pub(super) struct CloudflareApi {
    url: Url,
    token: String,
}

/// The form of every answer.
#[derive(Deserialize)]
struct ApiAnswer<T> {
    result: Option<T>,
    errors: Option<Vec<ErrorDetail>>,
}

#[derive(Deserialize)]
struct ErrorDetail {
    message: String,
}

#[derive(Deserialize)]
struct StoredZone {
    id: String,
}

#[derive(Deserialize)]
struct StoredRecord {
    id: String,
    content: String,
}

impl CloudflareApi {
    pub(super) fn new(token: String) -> Result<Self, SettingsError> {
        if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(SettingsError::Invalid("cloudflare-token", "an API token, without spaces"));
        }
        Ok(Self { url: API_URL.parse().expect("a URL"), token })
    }

    pub(super) async fn change(
        &self,
        change: RecordChange,
        record: &ChallengeRecord,
    ) -> Result<(), CloudflareError> {
        let client = client_builder(&[]).build()?;
        let zone = self.find_zone(&client, &record.name).await?;
        let records = format!("zones/{}/dns_records", zone.id);
        let query = [("type", "TXT"), ("name", record.name.as_str())];
        let of_name: Vec<StoredRecord> = self.call(client.get(self.url_of(&records, &query))).await?;
        let stored = of_name.iter().find(|it| it.content.trim_matches('"') == record.text);
        let request = match (change, stored) {
            (RecordChange::Add, None) => {
                let content = format!("\"{}\"", record.text);
                // Unchecked keys: a record in Cloudflare's API.
                let body =
                    json!({"type": "TXT", "name": record.name, "content": content, "ttl": TTL_SECONDS});
                client
                    .post(self.url_of(&records, &[]))
                    .header(CONTENT_TYPE, "application/json")
                    .body(body.to_string())
            }
            (RecordChange::Remove, Some(StoredRecord { id, .. })) => {
                client.delete(self.url_of(&format!("{records}/{id}"), &[]))
            }
            (RecordChange::Add, Some(_)) | (RecordChange::Remove, None) => return Ok(()),
        };
        self.call::<IgnoredAny>(request).await.map(drop)
    }

    /// The zone with the longest name that contains `name`.
    async fn find_zone(&self, client: &Client, name: &str) -> Result<StoredZone, CloudflareError> {
        let parents = successors(Some(name), |name| Some(name.split_once('.')?.1)).skip(1);
        for domain in parents.filter(|domain| domain.contains('.')) {
            let zones: Vec<StoredZone> =
                self.call(client.get(self.url_of("zones", &[("name", domain)]))).await?;
            if let Some(zone) = zones.into_iter().next() {
                return Ok(zone);
            }
        }
        Err(CloudflareError::NoZone)
    }

    fn url_of(&self, path: &str, query: &[(&str, &str)]) -> Url {
        let mut url = self.url.clone();
        url.path_segments_mut().expect("the URL has a path").extend(path.split('/'));
        for (key, value) in query {
            url.query_pairs_mut().append_pair(key, value);
        }
        url
    }

    async fn call<T: DeserializeOwned>(&self, request: RequestBuilder) -> Result<T, CloudflareError> {
        let response = Response::from(request.bearer_auth(&self.token).send().await?);
        let status = response.status();
        let body = Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect().await;
        let body = body.map_err(|error| CloudflareError::Unreachable(error.to_string()))?;
        let Ok(ApiAnswer { result, errors }) = serde_json::from_slice(&body.to_bytes()) else {
            return Err(CloudflareError::Refused(status.to_string()));
        };
        match (result, errors.unwrap_or_default().first()) {
            (_, Some(error)) => Err(CloudflareError::Refused(format!("{status} ({})", error.message))),
            (Some(result), None) if status.is_success() => Ok(result),
            _ => Err(CloudflareError::Refused(status.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    const NOTHING: &str = r#"{"success": true, "errors": [], "result": []}"#;
    const ZONE: &str = r#"{"success": true, "errors": [], "result": [{"id": "z1", "name": "example.com"}]}"#;
    const RECORDS: &str =
        r#"{"result": [{"id": "r1", "content": "other"}, {"id": "r2", "content": "\"proof\""}]}"#;
    const DONE: &str = r#"{"result": {"id": "r2"}}"#;
    const DENIED: &str =
        r#"{"success": false, "errors": [{"code": 10000, "message": "Authentication error"}]}"#;

    /// Gives each answer to one request. Returns the requests.
    async fn serve(listener: TcpListener, answers: &[&str]) -> String {
        let mut requests = Vec::new();
        for &answer in answers {
            let mut stream = BufReader::new(listener.accept().await.expect("a client").0);
            let mut head = String::new();
            while stream.read_line(&mut head).await.expect("a line") > 2 {}
            assert!(head.contains("authorization: Bearer secret\r\n"), "{head}");
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
            let mut body = vec![0; length.map_or(0, |text| text.parse().expect("a length"))];
            stream.read_exact(&mut body).await.expect("a body");
            requests.push(format!(
                "{}{}\n",
                head.split(" HTTP").next().expect("a request line"),
                String::from_utf8(body).expect("UTF-8")
            ));
            let status = if answer == DENIED { 403 } else { 200 };
            stream.write_all(format!("HTTP/1.0 {status} -\r\n\r\n{answer}").as_bytes()).await.expect("sent");
        }
        requests.concat()
    }

    #[tokio::test]
    async fn only_the_own_record_is_changed_and_only_once() {
        let cases: [(_, _, &[&str]); 5] = [
            (RecordChange::Add, "*.lan.example.com", &[NOTHING, ZONE, NOTHING, DONE]),
            (RecordChange::Add, "example.com", &[ZONE, RECORDS]),
            (RecordChange::Remove, "example.com", &[ZONE, RECORDS, DONE]),
            (RecordChange::Add, "example.org", &[NOTHING]),
            (RecordChange::Add, "example.com", &[DENIED]),
        ];
        let mut transcript = Vec::new();
        for (change, host, answers) in cases {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
            let url =
                format!("http://{}/v4", listener.local_addr().expect("an address")).parse().expect("a URL");
            let api = CloudflareApi { url, token: "secret".to_owned() };
            let record = ChallengeRecord::new(host, "proof".to_owned());
            let (requests, outcome) = tokio::join!(serve(listener, answers), api.change(change, &record));
            transcript.push(format!("{requests}=> {outcome:?}\n"));
        }
        expect![[r#"
            GET /v4/zones?name=lan.example.com
            GET /v4/zones?name=example.com
            GET /v4/zones/z1/dns_records?type=TXT&name=_acme-challenge.lan.example.com
            POST /v4/zones/z1/dns_records{"content":"\"proof\"","name":"_acme-challenge.lan.example.com","ttl":60,"type":"TXT"}
            => Ok(())
            GET /v4/zones?name=example.com
            GET /v4/zones/z1/dns_records?type=TXT&name=_acme-challenge.example.com
            => Ok(())
            GET /v4/zones?name=example.com
            GET /v4/zones/z1/dns_records?type=TXT&name=_acme-challenge.example.com
            DELETE /v4/zones/z1/dns_records/r2
            => Ok(())
            GET /v4/zones?name=example.org
            => Err(NoZone)
            GET /v4/zones?name=example.com
            => Err(Refused("403 Forbidden (Authentication error)"))
        "#]]
        .assert_eq(&transcript.concat());
    }
}
