//! Reads the address of a bucket and its credentials from the variables of AWS' tools.

use anyhow::{Context as _, Result, bail, ensure};
use reqwest::Url;
use rusty_s3::{Bucket, Credentials, UrlStyle};

/// The variables that [`S3Bucket::open`](super::S3Bucket::open) reads.
pub const VARIABLES: [&str; 8] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AWS_REGION",
    "AWS_DEFAULT_REGION",
    "AWS_ENDPOINT_URL",
    "AWS_ENDPOINT_URL_S3",
    "AWS_S3_ADDRESSING_STYLE",
];

const INVALID_ADDRESS: &str =
    "AWS_ENDPOINT_URL or AWS_REGION is invalid: expected https://HOST[:PORT] and a region";
const NO_VIRTUAL_HOST: &str =
    "the names of the bucket and the server make no host name: set AWS_S3_ADDRESSING_STYLE=path";

pub(super) struct BucketSettings {
    pub(super) address: Bucket,
    pub(super) credentials: Credentials,
}

impl BucketSettings {
    pub(super) fn read(name: &str, variable: impl Fn(&str) -> Option<String>) -> Result<Self> {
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
        let style = match variable("AWS_S3_ADDRESSING_STYLE").as_deref() {
            Some("path") => UrlStyle::Path,
            Some("virtual") => UrlStyle::VirtualHost,
            // AWS' certificate covers one label in front of its host name.
            Some("auto") | None if endpoint.is_some() || name.contains('.') => UrlStyle::Path,
            Some("auto") | None => UrlStyle::VirtualHost,
            Some(other) => bail!("AWS_S3_ADDRESSING_STYLE is {other:?}: write path, virtual or auto"),
        };
        let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
        let endpoint: Url = endpoint.parse().ok().context(INVALID_ADDRESS)?;
        let locate = |style| Bucket::new(endpoint.clone(), style, name.to_owned(), region.clone()).ok();
        ensure!(locate(UrlStyle::Path).is_some(), INVALID_ADDRESS);
        Ok(Self { address: locate(style).context(NO_VIRTUAL_HOST)?, credentials })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENDPOINT: &str = "AWS_ENDPOINT_URL";
    const STYLE: &str = "AWS_S3_ADDRESSING_STYLE";

    fn open(name: &str, settings: &[(&str, &str)]) -> Result<String> {
        let all = [settings, &[("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", "secret")]].concat();
        let variable = |name: &str| {
            assert!(VARIABLES.contains(&name), "xctl would not pass {name} to the masters");
            all.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).into())
        };
        Ok(BucketSettings::read(name, variable)?.address.base_url().to_string())
    }

    #[test]
    fn variables_name_the_server() {
        let url = |name, settings| open(name, settings).expect("valid");
        assert_eq!(url("hold", &[]), "https://hold.s3.us-east-1.amazonaws.com/");
        assert_eq!(url("a.b", &[("AWS_REGION", "eu-west-3\r")]), "https://s3.eu-west-3.amazonaws.com/a.b/");
        assert_eq!(url("hold", &[(ENDPOINT, "http://[::1]:9000")]), "http://[::1]:9000/hold/");
    }

    #[test]
    fn a_variable_says_where_the_name_of_the_bucket_goes() {
        let url = |style| open("hold", &[(ENDPOINT, "https://s3.test:9000"), (STYLE, style)]).expect("valid");
        assert_eq!(url("virtual"), "https://hold.s3.test:9000/");
        assert_eq!([url("path"), url("auto"), url("")], ["https://s3.test:9000/hold/"; 3]);
        assert_eq!(
            open("hold", &[(STYLE, "path")]).expect("valid"),
            "https://s3.us-east-1.amazonaws.com/hold/"
        );
    }

    #[test]
    fn bad_settings_are_named() {
        let error = |name, settings| open(name, settings).expect_err("invalid").to_string();
        assert!(error("..", &[]).contains("not the name of a bucket"));
        assert_eq!(error("hold", &[(ENDPOINT, "storage:9000")]), INVALID_ADDRESS);
        assert!(error("hold", &[("AWS_SECRET_ACCESS_KEY", "")]).ends_with("set AWS_SECRET_ACCESS_KEY"));
        assert!(error("hold", &[(STYLE, "true")]).ends_with("write path, virtual or auto"));
        assert_eq!(error("hold", &[(ENDPOINT, "http://127.0.0.1"), (STYLE, "virtual")]), NO_VIRTUAL_HOST);
        assert_eq!(error("hold", &[(ENDPOINT, "http://[::1]"), (STYLE, "virtual")]), NO_VIRTUAL_HOST);
    }
}
