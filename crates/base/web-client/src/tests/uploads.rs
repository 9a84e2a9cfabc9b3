//! Uploads in parts, whose answers report failures or get lost.

use std::io::Write as _;

use anyhow::Result;

use super::scripted_server::{ScriptedServer, answer, answer_without_length, header, refusal};

/// Uploads three bytes. The server begins the upload, and then sends these answers.
async fn upload(answers: Vec<Vec<u8>>) -> (Result<()>, Vec<String>) {
    let begun = answer(200, "", "<Result><UploadId>1</UploadId></Result>");
    let server = ScriptedServer::with_answers([vec![begun], answers].concat()).await;
    let bucket = server.bucket();
    let mut upload = bucket.begin_upload("k").await.expect("begun");
    upload.write_all(b"abc").expect("buffered");
    (upload.finish().await, server.heads())
}

fn stored_part() -> Vec<u8> {
    answer(200, "etag: e\r\n", "")
}

#[tokio::test]
async fn a_part_has_a_signed_checksum_and_a_refusal_names_the_region() {
    let (outcome, heads) = upload(vec![answer(301, "x-amz-bucket-region: eu-west-3\r\n", "")]).await;
    assert_eq!(header(&heads[1], "content-md5"), Some("kAFQmDzST7DWlj99KOF/cg=="));
    assert!(heads[1].contains("SignedHeaders=content-md5%3Bhost"), "{heads:?}");
    assert_eq!(
        outcome.expect_err("refused").to_string(),
        "the storage answers Moved Permanently: set AWS_REGION=eu-west-3, where the bucket is"
    );
}

#[tokio::test]
async fn a_failure_after_the_status_of_success_counts() {
    let unfinished = answer_without_length(200, "", "<?xml version='1.0'?>  ");
    let finished = answer(200, "", "<Result></Result>");
    let (outcome, heads) =
        upload(vec![stored_part(), refusal(200, "InternalError"), unfinished, finished]).await;
    outcome.expect("finished");
    assert_eq!(heads.len(), 5);
    let (outcome, _) = upload(vec![stored_part(), refusal(200, "InvalidPart")]).await;
    assert!(outcome.is_err_and(|error| error.to_string().contains("InvalidPart")));
}

#[tokio::test]
async fn an_upload_whose_last_answer_was_lost_is_finished_only_if_its_object_is_there() {
    for (object, expected) in [
        (answer(200, "", "abc"), true),
        (answer(200, "", "abd"), false),
        (answer(200, "", "abcd"), false),
        (refusal(404, "NoSuchKey"), false),
    ] {
        let (outcome, _) =
            upload(vec![stored_part(), Vec::new(), refusal(404, "NoSuchUpload"), object]).await;
        assert_eq!(outcome.is_ok(), expected, "{outcome:?}");
    }
}
