//! Which failures are waited out, and what the others tell the user.

use std::sync::Mutex;
use std::time::Duration;

use expect_test::expect;
use rusty_s3::Credentials;
use tokio::net::TcpSocket;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::scripted_server::{QUICK, ScriptedServer, answer, cut, open_bucket, refusal};
use crate::s3::{BucketNotice, RetryPolicy};

const NO_TIME: Duration = Duration::ZERO;

#[tokio::test]
async fn failures_that_may_pass_are_waited_out() {
    let mut answers = vec![
        refusal(503, "SlowDown"),
        answer(503, "", "<html>"),
        answer(502, "", ""),
        answer(429, "", ""),
        answer(408, "", ""),
        refusal(400, "RequestTimeout"),
        refusal(409, "OperationAborted"),
        refusal(500, "InternalError"),
        cut(refusal(404, "NoSuchBucket"), 9),
        Vec::new(),
    ];
    answers.push(answer(200, "", "abc"));
    let count = answers.len();
    let server = ScriptedServer::with_answers(answers.clone()).await;
    assert_eq!(server.bucket().read("k", 0..9).await.expect("read").expect("it exists"), "abc");
    let server = ScriptedServer::with_answers(answers).await;
    server.bucket().write("k", "abc".into()).await.expect("written");
    assert_eq!(server.heads().len(), count);
}

#[tokio::test]
async fn what_cannot_succeed_fails_at_once_and_names_the_cure() {
    let mut errors = String::new();
    for (status, code, token) in [
        (403, "SignatureDoesNotMatch", None),
        (403, "InvalidAccessKeyId", None),
        (403, "InvalidAccessKeyId", Some("token")),
        (400, "ExpiredToken", Some("token")),
        (404, "NoSuchBucket", None),
        (403, "InvalidObjectState", None),
        (403, "SecondLevelDomainForbidden", None),
        (507, "XMinioStorageFull", None),
        (501, "NotImplemented", None),
    ] {
        let server = ScriptedServer::with_answers(vec![refusal(status, code)]).await;
        let credentials = match token {
            Some(token) => Credentials::new_with_token("key", "secret", token),
            None => Credentials::new("key", "secret"),
        };
        let bucket = open_bucket(&format!("http://127.0.0.1:{}", server.port), credentials, Vec::new());
        errors += &format!("{:#}\n", bucket.read("k", 0..1).await.expect_err(code));
        assert_eq!(server.heads().len(), 1, "{code}");
    }
    expect![[r#"
        the storage answers SignatureDoesNotMatch: check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
        the storage answers InvalidAccessKeyId: check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
        the storage answers InvalidAccessKeyId: AWS_SESSION_TOKEN has expired, or is not that of AWS_ACCESS_KEY_ID: set new credentials, and for scheduled backups repeat `xctl backups enable` with a key that needs no token
        the storage answers ExpiredToken: AWS_SESSION_TOKEN has expired: set new credentials, and for scheduled backups repeat `xctl backups enable` with a key that needs no token
        the storage answers NoSuchBucket: create the bucket
        the storage answers InvalidObjectState: the object is in a cold storage class: bring the backups back with the provider's tools, and remove the bucket's rule that archives them
        the storage answers SecondLevelDomainForbidden: set AWS_S3_ADDRESSING_STYLE=virtual
        the storage answers XMinioStorageFull: make room in the bucket, or raise its quota
        the storage answers NotImplemented: check AWS_ENDPOINT_URL and AWS_REGION
    "#]]
    .assert_eq(&errors);
}

#[tokio::test]
async fn a_missing_object_is_no_failure() {
    let server = ScriptedServer::with_answers(vec![refusal(404, "NoSuchKey")]).await;
    assert_eq!(server.bucket().read("k", 0..1).await.expect("read"), None);
    server.bucket().remove("k").await.expect("removed");
}

#[tokio::test]
async fn the_server_says_how_long_to_wait() {
    let busy = |seconds: u32| answer(503, &format!("retry-after: {seconds}\r\n"), "");
    let server = ScriptedServer::with_answers(vec![busy(1), busy(3600)]).await;
    let started_at = Instant::now();
    let error = server.bucket().remove("k").await.expect_err("an hour is too long");
    assert!(started_at.elapsed() >= Duration::from_secs(1));
    assert_eq!(server.heads().len(), 2);
    assert_eq!(
        error.to_string(),
        "the storage answers Service Unavailable: check the server, or try again later"
    );
}

#[tokio::test]
async fn a_long_wait_is_reported_and_can_be_dropped() {
    static REPORTS: Mutex<Vec<String>> = Mutex::new(Vec::new());
    static REPORTED: Notify = Notify::const_new();
    let server = ScriptedServer::with_answers(vec![answer(503, "retry-after: 200\r\n", "")]).await;
    let bucket = server.bucket().with_retries(QUICK.with_report(|text| {
        REPORTS.lock().expect("not poisoned").push(text.to_owned());
        REPORTED.notify_one();
    }));
    tokio::select! {
        outcome = bucket.remove("k") => panic!("{outcome:?}"),
        () = REPORTED.notified() => {}
    }
    let reports = REPORTS.lock().expect("not poisoned");
    assert_eq!(*reports, ["the storage answers Service Unavailable; trying again in 200s"]);
}

#[tokio::test]
async fn only_an_address_that_has_answered_is_waited_for() {
    let policy = RetryPolicy { first_contact: NO_TIME, ..QUICK };
    let closed = TcpSocket::new_v4().expect("a socket");
    closed.bind(([127, 0, 0, 1], 0).into()).expect("a port");
    let address = closed.local_addr().expect("an address");
    let bucket = open_bucket(&format!("http://{address}"), Credentials::new("key", "secret"), Vec::new());
    let error = format!("{:#}", bucket.with_retries(policy.clone()).remove("k").await.expect_err("closed"));
    assert!(error.starts_with(&format!("cannot reach {address}: ")), "{error}");
    assert!(error.ends_with(": check AWS_ENDPOINT_URL, the network, and that the server runs"), "{error}");
    assert!(!error.contains("X-Amz"), "{error}");

    let gateway = answer(502, "", "");
    let done = answer(204, "", "");
    let server =
        ScriptedServer::with_answers(vec![gateway.clone(), done.clone(), gateway, Vec::new(), done]).await;
    let bucket = server.bucket().with_retries(policy);
    bucket.remove("k").await.expect_err("only a proxy has answered");
    bucket.remove("k").await.expect("removed");
    bucket.remove("k").await.expect("removed after two failures");
}

#[tokio::test]
async fn the_patience_ends() {
    let server = ScriptedServer::with_answers(vec![cut(answer(200, "", "abc"), 3)]).await;
    let bucket = server.bucket().with_retries(RetryPolicy { patience: Duration::from_millis(30), ..QUICK });
    assert_eq!(
        server.describe(&bucket.read("k", 0..3).await.expect_err("given up")),
        "the answer of 127.0.0.1:PORT breaks off: check AWS_ENDPOINT_URL, the network, and that the server runs"
    );
}

#[tokio::test]
async fn a_key_that_may_not_read_the_settings_still_learns_of_versions() {
    let server = ScriptedServer::start(|_, head| {
        if head.starts_with("HEAD /hold/a/k?") {
            answer(200, "x-amz-version-id: 3f\r\n", "")
        } else if head.contains("list-type=2") {
            answer(200, "", "<ListBucketResult><Contents><Key>a/k</Key></Contents></ListBucketResult>")
        } else {
            refusal(403, "AccessDenied")
        }
    })
    .await;
    assert_eq!(server.bucket().notices("a/").await, [BucketNotice::KeptVersions]);
}
