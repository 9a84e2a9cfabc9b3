//! A bucket of S3-compatible storage. The variables of AWS' tools name the server and the credentials.

use std::io::{self, Write};
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::{Bytes, BytesMut};
use md5::{Digest as _, Md5};
use reqwest::header::{ETAG, HeaderMap, RANGE};
use reqwest::{Client, Method, Response, StatusCode, Url};
use rusty_s3::actions::{ListObjectsV2, ListObjectsV2Response};
use rusty_s3::{Credentials, S3Action, UrlStyle};
use tokio::time::sleep;

use crate::http;

/// S3 takes 10,000 parts of at least 5 MiB.
const PART_BYTES: usize = 8 << 20;
/// How long a request may take, such as the upload of one part.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);
const SIGNATURE_LIFETIME: Duration = Duration::from_secs(900);
/// The pauses before a request is repeated.
const RETRY_DELAYS: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(3)];
const CONTENT_MD5: &str = "content-md5";

/// The variables that [`S3Bucket::open`] reads.
pub const VARIABLES: [&str; 7] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AWS_REGION",
    "AWS_DEFAULT_REGION",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_S3",
];

/// An entry of a listing.
pub struct ListedFile {
    /// The key of an object, or the name of a file.
    pub name: String,
    /// Its size.
    pub size_bytes: u64,
}

/// The way to one bucket.
pub struct S3Bucket {
    address: rusty_s3::Bucket,
    credentials: Credentials,
    client: Client,
}

impl S3Bucket {
    /// Sends no request yet.
    pub fn open(name: &str, variable: impl Fn(&str) -> Option<String>) -> Result<Self> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
        let is_name = name.starts_with(char::is_alphanumeric) && name.bytes().all(is_allowed);
        ensure!(is_name, "{name:?} is not the name of a bucket: write s3://BUCKET/FOLDER/");
        let variable = |name: &str| Some(variable(name)?.trim().to_owned()).filter(|value| !value.is_empty());
        let required =
            |name: &str| variable(name).with_context(|| format!("S3 needs credentials: set {name}"));
        let key = required("AWS_ACCESS_KEY_ID")?;
        let secret = required("AWS_SECRET_ACCESS_KEY")?;
        let credentials = match variable("AWS_SESSION_TOKEN") {
            Some(token) => Credentials::new_with_token(key, secret, token),
            None => Credentials::new(key, secret),
        };
        let region = variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"));
        let region = region.unwrap_or_else(|| "us-east-1".to_owned());
        let endpoint = variable("AWS_ENDPOINT_URL_S3").or_else(|| variable("AWS_ENDPOINT_URL"));
        // AWS' certificate covers one label in front of its host name.
        let style =
            if endpoint.is_some() || name.contains('.') { UrlStyle::Path } else { UrlStyle::VirtualHost };
        let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
        let address = (endpoint.parse().ok())
            .and_then(|endpoint| rusty_s3::Bucket::new(endpoint, style, name.to_owned(), region).ok())
            .context(
                "AWS_ENDPOINT_URL or AWS_REGION is invalid: expected https://HOST[:PORT] and a region",
            )?;
        let client = http::client(address.base_url(), http::tls_for(address.base_url())?, REQUEST_TIMEOUT)?;
        Ok(Self { address, credentials, client })
    }

    /// The name of the bucket.
    pub fn name(&self) -> &str {
        self.address.name()
    }

    /// The objects whose keys begin with `prefix`.
    pub async fn list(&self, prefix: &str) -> Result<Vec<ListedFile>> {
        let mut request = self.address.list_objects_v2(Some(&self.credentials));
        request.with_prefix(prefix);
        let mut keys = Vec::new();
        loop {
            let text = self.send(Method::GET, request.sign(SIGNATURE_LIFETIME), Bytes::new()).await?;
            let page = parse_list(&read_text(text).await?).context(NOT_S3)?;
            keys.extend(
                page.contents.into_iter().map(|object| ListedFile {
                    name: object.key,
                    size_bytes: object.size.unwrap_or_default(),
                }),
            );
            let Some(token) = page.next_continuation_token else { return Ok(keys) };
            request.with_continuation_token(token);
        }
    }

    /// Copies an object, or at least its first `enough_bytes`, to `file`.
    pub async fn download(&self, key: &str, file: &mut impl Write, enough_bytes: u64) -> Result<()> {
        let url = self.address.get_object(Some(&self.credentials), key).sign(SIGNATURE_LIFETIME);
        let mut response = self.send(Method::GET, url, Bytes::new()).await?;
        let mut copied_bytes = 0;
        while copied_bytes < enough_bytes
            && let Some(chunk) = response.chunk().await.map_err(|error| http::without_wrappers(&error))?
        {
            file.write_all(&chunk)
                .context("cannot write a temporary file: point TMPDIR to a disk with room")?;
            copied_bytes += chunk.len() as u64;
        }
        Ok(())
    }

    /// The part of an object within `range`, or `None` if the object is missing.
    pub async fn read(&self, key: &str, range: Range<u64>) -> Result<Option<Bytes>> {
        let url = self.address.get_object(Some(&self.credentials), key).sign(SIGNATURE_LIFETIME);
        let mut headers = HeaderMap::new();
        headers.insert(RANGE, format!("bytes={}-{}", range.start, range.end.saturating_sub(1)).parse()?);
        let mut response = match self.send_with_headers(Method::GET, url, headers, Bytes::new()).await {
            Err(error) if error.downcast_ref().is_some_and(StorageRefusal::is_not_found) => return Ok(None),
            response => response?,
        };
        ensure!(range.start == 0 || response.status() == StatusCode::PARTIAL_CONTENT, NOT_S3);
        let length = usize::try_from(range.end.saturating_sub(range.start))?;
        let mut content = BytesMut::new();
        while content.len() < length
            && let Some(chunk) = response.chunk().await.map_err(|error| http::without_wrappers(&error))?
        {
            content.extend_from_slice(&chunk);
        }
        content.truncate(length);
        Ok(Some(content.freeze()))
    }

    /// Creates or replaces an object with one request.
    pub async fn write(&self, key: &str, content: Bytes) -> Result<()> {
        let request = self.address.put_object(Some(&self.credentials), key);
        self.put_with_checksum(request, content).await.map(drop)
    }

    /// A bucket with Object Lock demands a checksum. All servers know this one.
    async fn put_with_checksum<'a>(
        &self,
        mut request: impl S3Action<'a>,
        content: Bytes,
    ) -> Result<Response> {
        let checksum = BASE64_STANDARD.encode(Md5::digest(&content));
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_MD5, checksum.parse()?);
        request.headers_mut().insert(CONTENT_MD5, checksum);
        self.send_with_headers(Method::PUT, request.sign(SIGNATURE_LIFETIME), headers, content).await
    }

    /// Succeeds also if the object is missing.
    pub async fn remove(&self, key: &str) -> Result<()> {
        let url = self.address.delete_object(Some(&self.credentials), key).sign(SIGNATURE_LIFETIME);
        self.send(Method::DELETE, url, Bytes::new()).await.map(drop)
    }

    /// For an object of any size.
    pub async fn begin_upload<'a>(&'a self, key: &'a str) -> Result<MultipartUpload<'a>> {
        let url = self.address.create_multipart_upload(Some(&self.credentials), key).sign(SIGNATURE_LIFETIME);
        let text = read_text(self.send(Method::POST, url, Bytes::new()).await?).await?;
        let id = element(&text, "UploadId").context(NOT_S3)?.to_owned();
        Ok(MultipartUpload { bucket: self, key, id, unsent: BytesMut::new(), etags: Vec::new() })
    }

    async fn send(&self, method: Method, url: Url, body: Bytes) -> Result<Response> {
        self.send_with_headers(method, url, HeaderMap::new(), body).await
    }

    /// No error has the URL: its signature is as good as the credentials.
    async fn send_with_headers(
        &self,
        method: Method,
        url: Url,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<Response> {
        let mut delays = RETRY_DELAYS.into_iter();
        loop {
            let mut request = self.client.request(method.clone(), url.clone()).headers(headers.clone());
            if [Method::PUT, Method::POST].contains(&method) {
                // Servers insist on the length of an empty body too.
                request = request.header("content-length", body.len()).body(body.clone());
            }
            let error = match request.send().await {
                Ok(response) if response.status().is_success() => return Ok(response),
                Ok(response) => {
                    let status = response.status();
                    let error = self.read_refusal(response).await.into();
                    if !status.is_server_error() && status != StatusCode::TOO_MANY_REQUESTS {
                        return Err(error);
                    }
                    error
                }
                Err(error) => {
                    http::without_wrappers(&error).context(format!("cannot reach {}", url.authority()))
                }
            };
            sleep(delays.next().ok_or(error)?).await;
        }
    }

    async fn read_refusal(&self, response: Response) -> StorageRefusal {
        let status = response.status();
        let header = response.headers().get("x-amz-bucket-region").cloned();
        let body = read_text(response).await.unwrap_or_default();
        let mut refusal = refusal(status, &body);
        let region = header.as_ref().and_then(|it| it.to_str().ok()).or_else(|| element(&body, "Region"));
        let may_be_region = status.is_redirection() || status == StatusCode::BAD_REQUEST;
        if may_be_region
            && let Some(region) = region.filter(|it| !it.is_empty() && *it != self.address.region())
        {
            refusal.cure = format!("set AWS_REGION={}, where the bucket is", region.escape_debug());
        }
        refusal
    }
}

const NOT_S3: &str = "the server does not answer as S3 does: check AWS_ENDPOINT_URL";

async fn read_text(response: Response) -> Result<String> {
    response.text().await.map_err(|error| http::without_wrappers(&error))
}

/// Reads a list in any namespace. Google's has one of its own.
fn parse_list(xml: &str) -> Option<ListObjectsV2Response> {
    let (_attributes, content) = xml.split_once("<ListBucketResult")?.1.split_once('>')?;
    let xml = format!(r#"<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{content}"#);
    ListObjectsV2::parse_response(&xml).ok()
}

/// The text of an element. Not every server puts its XML into the namespace on which `rusty_s3` insists.
fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    Some(xml.split_once(&format!("<{name}>"))?.1.split_once('<')?.0)
}

/// An answer with a status of failure.
#[derive(Debug, thiserror::Error)]
#[error("the storage answers {answer}: {cure}")]
pub struct StorageRefusal {
    status: StatusCode,
    answer: String,
    cure: String,
}

impl StorageRefusal {
    /// Whether the object or the bucket is missing.
    pub fn is_not_found(&self) -> bool {
        self.status == StatusCode::NOT_FOUND
    }

    /// Whether the credentials lack the right.
    pub fn is_forbidden(&self) -> bool {
        self.status == StatusCode::FORBIDDEN
    }
}

fn refusal(status: StatusCode, body: &str) -> StorageRefusal {
    let code = element(body, "Code").unwrap_or(status.canonical_reason().unwrap_or(status.as_str()));
    let cure = match code {
        "NoSuchBucket" => "create the bucket",
        "NoSuchKey" => "check the name",
        "InvalidAccessKeyId" | "SignatureDoesNotMatch" => "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
        "AccessDenied" => "check the key's rights, and this host's clock",
        _ if status.is_server_error() => "try again later",
        _ => "check AWS_ENDPOINT_URL and AWS_REGION",
    };
    let message = element(body, "Message").map(|message| format!(" ({message})")).unwrap_or_default();
    StorageRefusal {
        status,
        answer: format!("{code}{message}").replace(char::is_control, " "),
        cure: cure.to_owned(),
    }
}

/// An object that is being written. It appears only when it is finished.
pub struct MultipartUpload<'a> {
    bucket: &'a S3Bucket,
    key: &'a str,
    id: String,
    unsent: BytesMut,
    etags: Vec<String>,
}

impl MultipartUpload<'_> {
    /// Some servers want all parts but the last to have one size.
    pub async fn send_full_parts(&mut self) -> Result<()> {
        while self.unsent.len() >= PART_BYTES {
            self.send_part(PART_BYTES).await?;
        }
        Ok(())
    }

    /// Sends the rest, and makes the object appear.
    pub async fn finish(&mut self) -> Result<()> {
        self.send_full_parts().await?;
        if !self.unsent.is_empty() {
            self.send_part(self.unsent.len()).await?;
        }
        let S3Bucket { address, credentials, .. } = self.bucket;
        let etags = self.etags.iter().map(String::as_str);
        let request = address.complete_multipart_upload(Some(credentials), self.key, &self.id, etags);
        let url = request.sign(SIGNATURE_LIFETIME);
        let parts = request.body()?;
        let text = read_text(self.bucket.send(Method::POST, url, parts.into()).await?).await?;
        // S3 sends the status before it begins to join the parts.
        if text.contains("<Error>") {
            bail!(refusal(StatusCode::INTERNAL_SERVER_ERROR, &text));
        }
        Ok(())
    }

    /// Frees the parts, which would be billed for good.
    pub async fn abort(self) -> Result<()> {
        let S3Bucket { address, credentials, .. } = self.bucket;
        let url =
            address.abort_multipart_upload(Some(credentials), self.key, &self.id).sign(SIGNATURE_LIFETIME);
        self.bucket.send(Method::DELETE, url, Bytes::new()).await.map(drop)
    }

    async fn send_part(&mut self, bytes: usize) -> Result<()> {
        let S3Bucket { address, credentials, .. } = self.bucket;
        let number = u16::try_from(self.etags.len() + 1).context("the backup has too many parts")?;
        let part = self.unsent.split_to(bytes).freeze();
        let request = address.upload_part(Some(credentials), self.key, number, &self.id);
        let response = self.bucket.put_with_checksum(request, part).await?;
        let etag = response.headers().get(ETAG).and_then(|etag| etag.to_str().ok()).context(NOT_S3)?;
        self.etags.push(etag.to_owned());
        Ok(())
    }
}

impl Write for MultipartUpload<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.unsent.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    fn open(name: &str, settings: &[(&str, &str)]) -> Result<String> {
        let all = [settings, &[("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", "secret")]].concat();
        let variable =
            |name: &str| all.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).into());
        Ok(S3Bucket::open(name, variable)?.address.base_url().to_string())
    }

    #[test]
    fn variables_name_the_server() {
        let url = |name, settings| open(name, settings).expect("valid");
        assert_eq!(url("hold", &[]), "https://hold.s3.us-east-1.amazonaws.com/");
        assert_eq!(url("a.b", &[("AWS_REGION", "eu-west-3\r")]), "https://s3.eu-west-3.amazonaws.com/a.b/");
        assert_eq!(url("hold", &[("AWS_ENDPOINT_URL", "http://[::1]:9000")]), "http://[::1]:9000/hold/");
    }

    #[test]
    fn bad_settings_are_named() {
        let error = |name, settings| open(name, settings).expect_err("invalid").to_string();
        assert!(error("..", &[]).contains("not the name of a bucket"));
        assert!(error("hold", &[("AWS_ENDPOINT_URL", "storage:9000")]).contains("AWS_ENDPOINT_URL"));
        assert!(error("hold", &[("AWS_SECRET_ACCESS_KEY", "")]).ends_with("set AWS_SECRET_ACCESS_KEY"));
    }

    #[test]
    fn a_list_is_read_in_any_namespace() {
        for namespace in [" xmlns='http://doc.s3.amazonaws.com/2006-03-01'", ""] {
            let xml = format!(
                "<?xml version='1.0' encoding='UTF-8'?><ListBucketResult{namespace}><IsTruncated>false</IsTruncated>\
                 <Contents><Key>a&amp;b</Key><Generation>1</Generation></Contents></ListBucketResult>"
            );
            assert_eq!(parse_list(&xml).expect("a list").contents[0].key, "a&b");
        }
        assert!(parse_list("<html></html>").is_none());
    }

    #[tokio::test]
    async fn a_part_has_a_signed_checksum_and_a_refusal_names_the_region() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let variable = |name: &str| Some(if name.contains("URL") { url.clone() } else { "any".to_owned() });
        let bucket = &S3Bucket::open("hold", variable).expect("valid");
        let mut upload =
            MultipartUpload { bucket, key: "k", id: "1".into(), unsent: "abc".into(), etags: Vec::new() };
        let serve = async {
            let mut stream = BufReader::new(listener.accept().await.expect("a client").0);
            let mut head = String::new();
            while stream.read_line(&mut head).await.expect("a line") > 2 {}
            let answer = "HTTP/1.1 301 Moved\r\nx-amz-bucket-region: eu-west-3\r\ncontent-length: 0\r\n\r\n";
            stream.write_all(answer.as_bytes()).await.expect("sent");
            (head, stream)
        };
        let ((head, _open), outcome) = tokio::join!(serve, upload.finish());
        assert!(head.contains("content-md5: kAFQmDzST7DWlj99KOF/cg==\r\n"), "{head}");
        assert!(head.contains("SignedHeaders=content-md5%3Bhost"), "{head}");
        assert_eq!(
            outcome.expect_err("refused").to_string(),
            "the storage answers Moved Permanently: set AWS_REGION=eu-west-3, where the bucket is"
        );
    }
}
