//! controller-runtime's own tests, on the programs of Kubernetes and on those of `xebec envtest`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use xebec_tests::control_plane::xebec_programs;
use xebec_tests::go::kubernetes_program;

use super::samples::text;

pub(crate) fn what_passes_on_kubernetes_passes_on_xebec() {
    let suite = kubernetes_program("controller-runtime");
    let on_xebec = passed_tests("Xebec", &suite, xebec_programs().path());
    let on_kubernetes = passed_tests("Kubernetes", &suite, &super::kubernetes_programs());
    assert!(on_kubernetes.len() > 700, "the suite hardly runs");
    let failed: Vec<_> = on_kubernetes.difference(&on_xebec).collect();
    assert!(failed.is_empty(), "see the logs in {}: {failed:#?}", env!("CARGO_TARGET_TMPDIR"));
}

fn passed_tests(server: &str, suite: &Path, programs: &Path) -> BTreeSet<String> {
    let reports = Path::new(env!("CARGO_TARGET_TMPDIR")).join("controller-runtime").join(server);
    fs::create_dir_all(&reports).expect("a folder");
    let start = Instant::now();
    let mut passed = BTreeSet::new();
    for program in fs::read_dir(suite.join("tests")).expect("the tests are built").flatten() {
        let package = program.file_name().into_string().expect("ASCII");
        let report = reports.join(format!("{package}.json"));
        // An earlier report must not pass for this one.
        fs::write(&report, "[]").expect("the report is emptied");
        let mut command = Command::new(program.path());
        command.current_dir(suite.join("sources").join(package.replace('.', "/")));
        command.env("KUBEBUILDER_ASSETS", programs).args(["-test.v", "-test.timeout=15m"]);
        // A package without Ginkgo refuses its flags.
        if uses_ginkgo(&program.path()) {
            command.args(["-ginkgo.no-color", "-ginkgo.seed=1", "-ginkgo.json-report"]).arg(&report);
        }
        let output = command.output().expect("the tests start");
        let log = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let functions =
            log.lines().filter_map(|line| line.trim().strip_prefix("--- PASS: ")?.split(' ').next());
        let names = functions.map(str::to_owned).chain(passed_specs(&report));
        passed.extend(names.map(|name| format!("{package}: {name}")));
        fs::write(report.with_extension("log"), log).expect("the log is written");
    }
    println!("{server}: {} tests passed in {:.0?}", passed.len(), start.elapsed());
    passed
}

fn uses_ginkgo(program: &Path) -> bool {
    let help = Command::new(program).arg("-help").output().expect("the tests start");
    String::from_utf8_lossy(&[help.stdout, help.stderr].concat()).contains("ginkgo.json-report")
}

fn passed_specs(report: &Path) -> Vec<String> {
    let report: xebec_json::Value =
        serde_json::from_slice(&fs::read(report).expect("a report")).expect("JSON");
    let specs = report[0]["SpecReports"].as_array().into_iter().flatten();
    let passed = specs.filter(|spec| spec["State"] == "passed" && spec["LeafNodeType"] == "It");
    passed
        .map(|spec| format!("{} {}", spec["ContainerHierarchyTexts"], text(&spec["LeafNodeText"])))
        .collect()
}
