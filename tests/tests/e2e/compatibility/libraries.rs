//! The same tour with each published client library, in a folder that has `pod.json` and the file `sent`:
//!
//! 1. Create the pod, watch it, and wait until it is ready.
//! 2. Copy `sent` into it.
//! 3. Download that file through a forwarded port, as `received`.
//! 4. List every kind, and print its name.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use rand::SeedableRng as _;
use rand::distr::{Alphanumeric, SampleString as _};
use rand::rngs::StdRng;
use xebec_json::{Value, json};
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::python_packages::python_with;
use xebec_tests::sandbox::downloading_command;

use super::samples::{self, text};

const REQUIREMENTS: &str = concat!(
    include_str!("../clients/python/requirements.txt"),
    include_str!("libraries/python/requirements.txt")
);
/// Larger than the messages and buffers of all libraries.
const FILE_BYTES: usize = 1_500_000;

pub(crate) fn fabric8() {
    take_tour(&mut java("Fabric8Tour"));
}

pub(crate) fn official_java() {
    take_tour(&mut java("OfficialTour"));
}

pub(crate) fn official_javascript() {
    let folder = packages("javascript");
    for file in ["package.json", "tour.js"] {
        fs::copy(source("javascript").join(file), folder.join(file)).expect("the file is copied");
    }
    expect_success(
        downloading_command("npm").args(["install", "--ignore-scripts", "--no-audit"]).current_dir(&folder),
    );
    take_tour(Command::new("node").arg(folder.join("tour.js")));
}

pub(crate) fn official_python() {
    take_tour(python().arg(source("python/official_tour.py")));
}

pub(crate) fn kr8s() {
    take_tour(python().arg(source("python/kr8s_tour.py")));
}

pub(crate) fn ansible() {
    let mut playbook = python();
    playbook.args(["-m", "ansible", "playbook"]).env("LC_ALL", "C.UTF-8");
    take_tour(playbook.arg(source("python/ansible_tour.yaml")));
}

fn take_tour(program: &mut Command) {
    let demo = Demo::up_single().expect("the cluster runs");
    let create = ["create", "--namespace", samples::NAMESPACE, "--filename=-"];
    demo.kubectl().run_with_input(&create, samples::YAML).expect("the samples are valid");
    let objects = samples::all();
    let kinds: Value =
        objects.iter().map(|it| json!({"apiVersion": it["apiVersion"], "kind": it["kind"]})).collect();
    let sent = Alphanumeric.sample_string(&mut StdRng::seed_from_u64(1), FILE_BYTES);
    let home = tempfile::tempdir().expect("a folder");
    let files = [
        ("pod.json", include_str!("libraries/pod.json")),
        ("sent", &sent),
        ("kinds.json", &kinds.to_string()),
    ];
    for (name, content) in files {
        fs::write(home.path().join(name), content).expect("the file is written");
    }

    program.current_dir(&home).env("HOME", home.path()).env("TMPDIR", home.path());
    let output = program.env("KUBECONFIG", demo.kubeconfig()).output().expect("the program starts");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{printed}{}", String::from_utf8_lossy(&output.stderr));

    // It may begin with the head of an HTTP response.
    let received = fs::read_to_string(home.path().join("received")).expect("the file came back");
    assert!(received.ends_with(&sent), "received {} bytes: {received:.200}", received.len());
    let words: Vec<_> = printed.split(|letter: char| !letter.is_alphabetic()).collect();
    let unlisted: Vec<_> =
        objects.iter().map(|it| text(&it["kind"])).filter(|kind| !words.contains(kind)).collect();
    assert!(unlisted.is_empty(), "not listed: {unlisted:?}");
}

/// Compiles a class with all lints, and returns the command that runs it.
fn java(class: &str) -> Command {
    let file = source("java").join(class);
    let folder = packages(class);
    let libraries = folder.join("libraries.txt");
    let mut maven = downloading_command("mvn");
    maven.args(["--batch-mode", "dependency:build-classpath", "--file"]).arg(file.with_extension("xml"));
    expect_success(maven.arg(format!("-Dmdep.outputFile={}", libraries.display())));
    let class_path = format!("{}:{}", folder.display(), fs::read_to_string(libraries).expect("a class path"));
    let mut compiler = Command::new("javac");
    compiler.args(["--release", "25"]);
    compiler.args(["-Xlint:all,-classfile,-path", "-proc:none", "-Werror", "-cp", &class_path, "-d"]);
    expect_success(compiler.arg(folder).arg(file.with_extension("java")));
    let mut java = Command::new("java");
    java.args(["-cp", &class_path, class]);
    java
}

fn python() -> Command {
    python_with(REQUIREMENTS, &packages("python"))
}

fn source(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/e2e/compatibility/libraries").join(name)
}

/// A folder that keeps downloads between runs.
fn packages(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("libraries").join(name);
    fs::create_dir_all(&folder).expect("a folder");
    folder
}
