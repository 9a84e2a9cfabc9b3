//! Runs the grpcurl commands of `docs/reference/api.md`, word for word, on three masters.

use std::process::{Command, ExitCode};

use expect_test::{expect, expect_file};
use xebec_json::Value;
use xebec_tests::masters::Masters;
use xebec_tests::{go, grpcurl, suite, test_cases};

/// Commands that check that integers survive `google.protobuf.Struct`, which has only doubles.
const NUMBER_COMMANDS: &str = r#"
xg -d '{"target": {"resource": "services", "namespace": "default"}, "object": {"struct": {
          "metadata": {"name": "web"}, "spec": {"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]}}}}' \
    10.99.0.11:6443 xebec.v1.Resources/Create >service.json
xg -d '{"target": {"resource": "services", "namespace": "default", "name": "web"}, "encoding": "ENCODING_JSON"}' \
    10.99.0.12:6443 xebec.v1.Resources/Get | jq -r .object.json | base64 -d | grep -o '"ports":[^]]*]'
"#;

pub(crate) fn run_suite() -> ExitCode {
    suite::run(|| Some(Masters::three()), test_cases![documented_commands_work, integers_stay_integers])
}

fn documented_commands_work(masters: &Masters) {
    let manual = documented_commands();
    assert!(
        manual.contains(&format!("go install {}\n", grpcurl::PROGRAM)),
        "the manual installs the tested version"
    );
    let commands: Vec<&str> = manual.lines().filter(|line| !line.starts_with("go ")).collect();
    let stdout = run(masters, &commands.join("\n"));
    expect_file!["grpcurl.txt"].assert_eq(&normalize(&stdout));
}

fn integers_stay_integers(masters: &Masters) {
    let manual = documented_commands();
    let commands = manual.lines().filter(|line| !line.starts_with("go "));
    let setup: Vec<&str> = commands.take_while(|line| !line.starts_with("xg 10")).collect();
    let numbers = run(masters, &format!("{}{NUMBER_COMMANDS}", setup.join("\n")));
    expect![[r#"
        "ports":[{"nodePort":30080,"port":80,"protocol":"TCP","targetPort":80}]
    "#]]
    .assert_eq(&numbers);
}

/// The block of commands under "With grpcurl".
fn documented_commands() -> String {
    let manual = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/api.md");
    let manual = std::fs::read_to_string(manual).expect("the file is readable");
    let (_, section) = manual.split_once("\n## With grpcurl\n").expect("the manual has a section on grpcurl");
    let (_, block) = section.split_once("```sh\n").expect("the section has a shell block");
    block.split_once("```").expect("the block is closed").0.to_owned()
}

/// Runs commands from the manual, with the demo's addresses replaced by those of these masters.
fn run(masters: &Masters, commands: &str) -> String {
    let commands = masters.names().iter().fold(commands.to_owned(), |text, name| {
        let demo_address = format!("10.99.0.1{}:6443", name.trim_start_matches('m'));
        text.replace(&demo_address, &masters.client_address(name))
    });
    grpcurl::install();
    let path = std::env::var("PATH").unwrap_or_default();
    let output = Command::new("bash")
        .args(["-euo", "pipefail", "-c", &commands])
        .current_dir(masters.dir())
        .env("KUBECONFIG", masters.kubeconfig())
        .env("PATH", format!("{}:{path}", go::bin_dir().display()))
        .output()
        .expect("bash starts");
    let stdout = String::from_utf8(output.stdout).expect("the output is UTF-8");
    assert!(output.status.success(), "{stdout}\n{}", String::from_utf8_lossy(&output.stderr));
    stdout
}

/// Prints each JSON response on one line and redacts the fields that differ between runs.
fn normalize(stdout: &str) -> String {
    let start = stdout.find("\n{\n").expect("JSON follows the descriptions") + 1;
    let mut text = stdout[..start].to_owned();
    let answers = &stdout[start..];
    for answer in serde_json::Deserializer::from_str(answers).into_iter::<Value>() {
        let mut answer = answer.expect("the JSON is valid");
        redact_volatile_fields(&mut answer);
        text.push_str(&format!("{answer}\n"));
    }
    text
}

fn redact_volatile_fields(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                match name.as_str() {
                    "creationTimestamp" | "time" | "uid" | "resourceVersion" | "continue" => {
                        assert!(field.as_str().is_some_and(|text| !text.is_empty()), "{name}: {field}");
                        *field = format!("({name})").into();
                    }
                    _ => redact_volatile_fields(field),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(redact_volatile_fields),
        _ => {}
    }
}
