//! Manifests in the encodings and line endings of other systems, and manifests from URLs.

use std::path::{Path, PathBuf};

use expect_test::expect;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use xebec_client::fake::FakeMaster;
use xebec_json::json;

use super::{object, xctl};

/// The same text in every supported encoding.
fn encodings(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let marked = format!("\u{feff}{text}");
    let windows = text.replace('\n', "\r\n");
    let utf16 =
        |text: &str, unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
    vec![
        ("a byte-order mark", marked.clone().into_bytes()),
        ("UTF-16LE", utf16(&marked, u16::to_le_bytes)),
        ("UTF-16BE", utf16(&marked, u16::to_be_bytes)),
        ("UTF-16LE with CRLF", utf16(&format!("\u{feff}{windows}"), u16::to_le_bytes)),
        ("CRLF", windows.into_bytes()),
        ("CR", text.replace('\n', "\r").into_bytes()),
        ("no last line end", text.trim_end().as_bytes().to_vec()),
        ("an end-of-file mark", format!("{text}\u{1a}").into_bytes()),
        ("blanks at the end", format!("{text}  \n \n").into_bytes()),
    ]
}

fn manifests(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory)
        .expect("directory is accessible")
        .map(|entry| entry.expect("entry is readable").path());
    let (directories, files): (Vec<_>, Vec<_>) = entries.partition(|path| path.is_dir());
    let files =
        files.into_iter().filter(|path| path.extension().is_some_and(|extension| extension == "yaml"));
    directories.iter().flat_map(|directory| manifests(directory)).chain(files).collect()
}

#[tokio::test]
async fn reads_the_examples_in_every_encoding() {
    let fake = FakeMaster::start().await;
    let examples = manifests(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../examples"));
    assert!(examples.len() >= 18, "{examples:?}");
    let directory = tempfile::tempdir().expect("directory is accessible");
    let path = directory.path().join("saved.yaml");
    let words = format!("create --dry-run=client -o json -f {}", path.display());
    for example in examples {
        let text = std::fs::read_to_string(&example).expect("manifest is readable");
        std::fs::write(&path, &text).expect("file is written");
        let clean = xctl(&fake, &words).await;
        assert!(clean.starts_with('{') && !clean.contains("[failed]"), "{clean}");
        for (variant, bytes) in encodings(&text) {
            std::fs::write(&path, bytes).expect("file is written");
            assert_eq!(xctl(&fake, &words).await, clean, "{}: {variant}", example.display());
        }
    }
}

#[tokio::test]
async fn errors_about_unreadable_files_contain_a_hint() {
    let fake = FakeMaster::start().await;
    let directory = tempfile::tempdir().expect("directory is accessible");
    let start = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  ";
    let mut output = String::new();
    for (name, bytes) in [
        ("latin.yaml", [start.as_bytes(), b"name: a\ndata: {city: W\xfcrzburg}\n"].concat()),
        ("space.yaml", format!("{start}name:\u{a0}web\n").into_bytes()),
        ("tab.yaml", format!("{start}name: a\n\tlabels: {{}}\n").into_bytes()),
        ("page.yaml", b"<!DOCTYPE html>\n<html></html>\n".to_vec()),
        (
            "capitals.yaml",
            "apiVersion: v1\nkind: CONFIGMAP\n---\napiVersion: v1\nkind: deployment\n---\n\
             apiVersion: V1\nkind: Pod\n---\napiVersion: v1\nKind: Pod\n"
                .into(),
        ),
    ] {
        let path = directory.path().join(name);
        std::fs::write(&path, bytes).expect("file is written");
        output.push_str(&xctl(&fake, &format!("apply -f {}", path.display())).await);
    }
    expect![[r#"
        error: latin.yaml: line 5 is not UTF-8 (byte 0xfc): save the file as UTF-8, or convert it, as in `iconv -f WINDOWS-1252 -t UTF-8 FILE`
        [failed]
        error: space.yaml: document 1 (line 4): "name:\u{a0}web" is parsed as a single string: it has a non-breaking space (U+00A0): write a space
        [failed]
        error: tab.yaml: document 1 (line 5): found a tab character that violates indentation: indent with spaces, not tabs
        [failed]
        error: page.yaml: document 1 (line 1): this is a web page, not a manifest: use the URL of the raw file
        [failed]
        error: capitals.yaml: document 1 (line 1): unknown kind "CONFIGMAP" in "v1": use "ConfigMap"
        error: capitals.yaml: document 2 (line 4): unknown kind "deployment" in "v1": use "Deployment", whose apiVersion is apps/v1
        error: capitals.yaml: document 3 (line 7): unknown kind "Pod" in "V1": its apiVersion is v1
        error: capitals.yaml: document 4 (line 10): kind: missing (found "Kind", but field names are case-sensitive)
        [failed]
    "#]]
    .assert_eq(&output.replace(&format!("{}/", directory.path().display()), ""));
    assert!(fake.store.get("configmaps", "default", "a").is_none());
}

#[tokio::test]
async fn reads_the_output_of_get_back() {
    let fake = FakeMaster::start().await;
    let data = json!({"a": "x\u{7f}y", "b": "one\u{85}two", "c": "three \u{2028} four", "d": "no", "e": "010",
        "f": "🎉\r\n", "g": "\u{1b}[1m", "h": "2020-01-01", "i": "1_000", "j": " \n\n x\n"});
    fake.store.put(object(&json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "texts", "namespace": "default"}, "data": data})));
    let directory = tempfile::tempdir().expect("directory is accessible");
    for variant in ["json", "yaml"] {
        let path = directory.path().join(format!("texts.{variant}"));
        let text = xctl(&fake, &format!("get configmap texts -o {variant}")).await;
        std::fs::write(&path, text).expect("file is written");
        let read = xctl(&fake, &format!("create --dry-run=client -o json -f {}", path.display())).await;
        let read: xebec_json::Value = serde_json::from_str(&read).expect("valid JSON");
        assert_eq!(read["data"], data, "{variant}");
    }
}

#[tokio::test]
async fn reads_patches_and_env_files_in_every_encoding() {
    let fake = FakeMaster::start().await;
    fake.store.put(object(&json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "paint", "namespace": "default"}, "data": {}})));
    let directory = tempfile::tempdir().expect("directory is accessible");
    let path = directory.path().join("saved");
    for (number, (variant, bytes)) in
        encodings("COLOR=größer\n\n# no\nSHAPE= round\n").into_iter().enumerate()
    {
        std::fs::write(&path, bytes).expect("file is written");
        let created = xctl(&fake, &format!("create cm e{number} --from-env-file {}", path.display())).await;
        assert_eq!(created, format!("configmap/e{number} created\n"), "{variant}");
        let created =
            fake.store.get("configmaps", "default", &format!("e{number}")).expect("creation succeeds");
        assert_eq!(created.get(&["data"]), Some(&json!({"COLOR": "größer", "SHAPE": " round"})), "{variant}");
    }
    for (variant, bytes) in encodings("data:\n  shape: round\n  on: yes\nimmutable: no\n") {
        std::fs::write(&path, bytes).expect("file is written");
        let words = format!("patch cm paint --type merge --patch-file {}", path.display());
        let patched = xctl(&fake, &words).await;
        assert!(patched.starts_with("configmap/paint patched"), "{variant}: {patched}");
        let paint = fake.store.get("configmaps", "default", "paint").expect("entry exists");
        let data = json!({"shape": "round", "on": "yes"});
        assert_eq!(
            (paint.get(&["data"]), paint.get(&["immutable"])),
            (Some(&data), Some(&json!(false))),
            "{variant}"
        );
    }
}

#[tokio::test]
async fn prints_changed_objects_through_templates() {
    let fake = FakeMaster::start().await;
    assert_eq!(xctl(&fake, "create cm a --from-literal=b=c -o go-template={{.data.b}}").await, "c");
    let words = r#"patch cm a --type merge -p {"data":{"b":"d"}} -o jsonpath={.data.b}"#;
    assert_eq!(xctl(&fake, words).await, "d");
}

#[tokio::test]
async fn reads_manifests_from_urls() {
    let fake = FakeMaster::start().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let address = format!("http://{}/maps.yaml", listener.local_addr().expect("listener is bound"));
    let server = tokio::spawn(async move {
        let (mut client, _) = listener.accept().await.expect("client connects");
        let mut request = [0; 4];
        client.read_exact(&mut request).await.expect("request arrives");
        let file = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: far}\n";
        let answer = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{file}", file.len());
        client.write_all(answer.as_bytes()).await.expect("response is sent");
        // The client closes the connection.
        let _ = client.read_to_end(&mut Vec::new()).await;
        request
    });
    assert_eq!(xctl(&fake, &format!("apply -f {address}")).await, "configmap/far created\n");
    assert_eq!(&server.await.expect("server finishes"), b"GET ");
}
