//! `xctl why` explains each file of `examples/broken/`, on a real node, with the very
//! paragraph that the file promises.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

/// A liveness probe needs two restarts, and back-off between them.
const TIMEOUT: Duration = Duration::from_secs(90);

#[test]
fn each_broken_manifest_is_explained_as_it_promises() {
    let files = broken_manifests();
    assert_eq!(files.len(), 5, "{files:?}");
    let Some(demo) = Demo::up_single() else { return };
    for file in &files {
        demo.xctl(&["apply", "-f", &file.display().to_string()]).expect("applies");
    }
    for file in &files {
        let (command, expected) = documented_explanation(file);
        let args: Vec<&str> = command.split_whitespace().skip(1).collect();
        eventually(&format!("{}: {expected}", file.display()), TIMEOUT, || {
            let actual = demo.xctl(&args)?;
            ensure!(actual.lines().count() == 1, "one paragraph: {actual}");
            check_matches(&expected, &actual)
        });
    }
    healthy_objects_are_reported_as_healthy(&demo);
    json_output_has_reasons_and_fixes(&demo);
    demo.down();
}

fn healthy_objects_are_reported_as_healthy(demo: &Demo) {
    for (object, expected) in [
        (
            "deployment/guestbook",
            "Deployment guestbook is well: 2 of 2 replicas are available, as they have been for <age>",
        ),
        (
            "service/website",
            "Service website is well: <address> on port 80, and port 30081 of every node, reach 1 ready pod of 1.",
        ),
    ] {
        eventually(object, TIMEOUT, || check_matches(expected, &demo.xctl(&["why", object])?));
    }
    let unknown = demo.xctl_output(&["why", "service/webste"]).expect("runs");
    assert!(!unknown.status.success());
    let actual = String::from_utf8_lossy(&unknown.stderr).into_owned();
    assert!(actual.contains("There is one named website."), "{actual}");
}

fn json_output_has_reasons_and_fixes(demo: &Demo) {
    let answer = demo.xctl_json(&["why", "service", "catalog"]).expect("answers");
    assert_eq!((&answer["subject"], &answer["healthy"]), (&"Service/catalog".into(), &false.into()));
    let sentences = |field: &str| answer[field].as_array().expect("a list").len();
    assert_eq!((sentences("reasons"), sentences("fixes")), (1, 1), "{answer}");
}

/// The files, in order.
fn broken_manifests() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/broken");
    let entries = fs::read_dir(folder).expect("the folder").map(|entry| entry.expect("an entry").path());
    let mut files: Vec<PathBuf> =
        entries.filter(|path| path.extension().is_some_and(|extension| extension == "yaml")).collect();
    files.sort();
    files
}

/// The command in a file's head, and what it promises to answer.
fn documented_explanation(file: &Path) -> (String, String) {
    let text = fs::read_to_string(file).expect("readable");
    let header: Vec<&str> = text.lines().map_while(|line| line.strip_prefix('#')).map(str::trim).collect();
    let index = header.iter().position(|line| line.starts_with("$ ")).expect("a command");
    (header[index].trim_start_matches("$ ").to_owned(), header[index + 1..].join(" "))
}

/// Word by word; `<anything>` in a promised word stands for what differs from run to run.
fn check_matches(expected: &str, actual: &str) -> Result<()> {
    let (expected, actual): (Vec<&str>, Vec<&str>) =
        (expected.split_whitespace().collect(), actual.split_whitespace().collect());
    let same = expected.len() == actual.len()
        && expected.iter().zip(&actual).all(|(expected, actual)| {
            match (expected.split_once('<'), expected.split_once('>')) {
                (Some((before, _)), Some((_, after))) => {
                    actual.starts_with(before) && actual.ends_with(after)
                }
                _ => expected == actual,
            }
        });
    ensure!(same, "{}", actual.join(" "));
    Ok(())
}
