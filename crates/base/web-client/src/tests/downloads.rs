//! Ranges in each form of answer, and bodies that break off.

use std::ops::Range;
use std::time::Duration;

use xebec_apimachinery::backoff::Backoff;

use super::scripted_server::{
    QUICK, STALL, ScriptedServer, answer, answer_without_length, cut, header, refusal,
};
use crate::s3::RetryPolicy;

const OBJECT_BYTES: usize = 100_000;

#[derive(Clone, Copy, Debug)]
enum RangeStyle {
    Partial,
    /// As `rclone serve s3` answers.
    OkWithRange,
    PartialWithoutLength,
    Whole,
    WholeWithRange,
}

const STYLES: [RangeStyle; 5] = [
    RangeStyle::Partial,
    RangeStyle::OkWithRange,
    RangeStyle::PartialWithoutLength,
    RangeStyle::Whole,
    RangeStyle::WholeWithRange,
];

fn object(range: Range<usize>) -> Vec<u8> {
    (range.start..range.end.min(OBJECT_BYTES)).map(|offset| (offset % 251) as u8).collect()
}

/// The answer to a request for the object, and the length of its body.
fn serve(style: RangeStyle, head: &str) -> (Vec<u8>, usize) {
    let whole = |headers: &str| (answer(200, headers, object(0..OBJECT_BYTES)), OBJECT_BYTES);
    let Some(range) = header(head, "range") else { return whole("") };
    let (first, last) = range["bytes=".len()..].split_once('-').expect("a range");
    let first = first.parse().expect("a number");
    let last = last.parse().unwrap_or(usize::MAX).min(OBJECT_BYTES - 1);
    let headers = format!("content-range: bytes {first}-{last}/{OBJECT_BYTES}\r\n");
    let part = object(first..last + 1);
    match style {
        RangeStyle::Whole => whole(""),
        _ if part.is_empty() => (refusal(416, "InvalidRange"), 0),
        RangeStyle::WholeWithRange => whole(&headers),
        RangeStyle::Partial => (answer(206, &headers, &part), part.len()),
        RangeStyle::OkWithRange => (answer(200, &headers, &part), part.len()),
        RangeStyle::PartialWithoutLength => (answer_without_length(206, &headers, &part), part.len()),
    }
}

#[tokio::test]
async fn each_form_of_answer_gives_the_bytes_of_the_range() {
    for style in STYLES {
        let server = ScriptedServer::start(move |_, head| serve(style, head).0).await;
        let ranges = [0..1, 0..200_000, 7..7, 70_000..70_300, 99_990..100_010, 100_000..100_001];
        for range in ranges.clone() {
            let read = server.bucket().read("k", range.start as u64..range.end as u64).await.expect("read");
            assert!(read.expect("it exists") == object(range.clone()), "{style:?} {range:?}");
        }
        assert_eq!(server.heads().len(), ranges.len(), "{style:?}");
    }
}

#[tokio::test]
async fn everything_arrives_though_most_bodies_break_off() {
    for style in STYLES {
        let server = ScriptedServer::start(move |number, head| {
            let (answer, body_bytes) = serve(style, head);
            cut(answer, body_bytes * [4, 2, 1, 0][number % 4] / 4)
        })
        .await;
        let mut copy = Vec::new();
        server.bucket().download("k", &mut copy, u64::MAX).await.expect("downloaded");
        assert!(copy == object(0..OBJECT_BYTES), "{style:?}");
        let read = server.bucket().read("k", 30_000..90_000).await.expect("read");
        assert!(read.expect("it exists") == object(30_000..90_000), "{style:?}");
    }
}

#[tokio::test]
async fn a_download_goes_on_where_it_was_and_progress_renews_the_patience() {
    let server = ScriptedServer::start(|_, head| {
        let (answer, body_bytes) = serve(RangeStyle::PartialWithoutLength, head);
        cut(answer, body_bytes.saturating_sub(25_000))
    })
    .await;
    // That is time for one wait only.
    let waits = Backoff::new(Duration::from_millis(1), Duration::MAX).with_factor(1_000_000);
    let bucket = server.bucket().with_retries(RetryPolicy { waits, ..QUICK });
    assert!(
        bucket.read("k", 10..u64::MAX).await.expect("read").expect("it exists") == object(10..OBJECT_BYTES)
    );
    let heads = server.heads();
    assert_eq!(
        Vec::from_iter(heads.iter().filter_map(|head| header(head, "range"))),
        ["bytes=10-", "bytes=25010-99999", "bytes=50010-99999", "bytes=75010-99999"]
    );
}

#[tokio::test]
async fn a_server_that_stalls_is_asked_again() {
    let server = ScriptedServer::start(|number, head| {
        let (answer, body_bytes) = serve(RangeStyle::Partial, head);
        match number {
            0 => [&cut(answer, body_bytes / 2), STALL].concat(),
            1 => STALL.to_vec(),
            _ => answer,
        }
    })
    .await;
    let silences = Backoff::new(Duration::from_millis(50), Duration::MAX);
    let policy = RetryPolicy { silences, first_contact: QUICK.patience, ..QUICK };
    let read = server.bucket().with_retries(policy).read("k", 0..1000).await.expect("read");
    assert_eq!(read.expect("it exists"), object(0..1000));
}

#[tokio::test]
async fn two_versions_of_an_object_are_never_joined() {
    for second in [
        answer(206, "etag: new\r\ncontent-range: bytes 2-3/4\r\n", "CD"),
        answer(206, "content-range: bytes 2-3/5\r\n", "CD"),
        refusal(416, "InvalidRange"),
    ] {
        let first = cut(answer_without_length(200, "etag: old\r\ncontent-range: bytes 0-3/4\r\n", "abcd"), 2);
        let server = ScriptedServer::with_answers(vec![first, second]).await;
        let error = server.bucket().read("k", 0..4).await.expect_err("replaced");
        assert_eq!(error.to_string(), "the object was replaced during its download: try again");
    }
}

#[tokio::test]
async fn bytes_from_another_place_are_refused() {
    for range in ["bytes 3-4/9", "bytes */9", "lines 2-3/9"] {
        let headers = format!("content-range: {range}\r\n");
        let server = ScriptedServer::with_answers(vec![answer(206, &headers, "de")]).await;
        let error = server.bucket().read("k", 2..4).await.expect_err(range);
        assert!(error.to_string().starts_with("the server does not answer as S3 does"), "{error}");
    }
}

#[tokio::test]
async fn a_list_that_breaks_off_is_asked_for_again() {
    let page = |key: &str, more: &str| {
        format!(
            "<?xml version='1.0'?><ListBucketResult>{more}<Contents><Key>{key}</Key></Contents></ListBucketResult>"
        )
    };
    let first = page("a", "<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>");
    let last = page("b", "<IsTruncated>false</IsTruncated>");
    let server = ScriptedServer::with_answers(vec![
        cut(answer(200, "", &first), 9),
        answer(200, "", &first),
        cut(answer_without_length(200, "", &last), 9),
        answer(200, "", &last),
    ])
    .await;
    let files = server.bucket().list("").await.expect("listed");
    assert_eq!(Vec::from_iter(files.iter().map(|file| file.name.as_str())), ["a", "b"]);

    let endless = ScriptedServer::with_answers(vec![answer(200, "", &first)]).await;
    assert!(endless.bucket().list("").await.is_err());
}
