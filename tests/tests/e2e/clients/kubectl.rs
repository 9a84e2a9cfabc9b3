//! kubectl of the served version and of the one before, with one command for each protocol that it speaks.

use xebec_apimachinery::release;
use xebec_tests::demo::Demo;
use xebec_tests::go;
use xebec_tests::kubectl::Kubectl;

use super::{run, wait_for_output};

pub(crate) fn served_version_manages_a_deployment(demo: &Demo) {
    manage_deployment(&demo.kubectl(), served_minor());
}

pub(crate) fn previous_version_manages_a_deployment(demo: &Demo) {
    let kubectl = Kubectl::with_program(go::kubernetes_program("kubectl-v1.36.3"), &demo.kubeconfig());
    manage_deployment(&kubectl, served_minor() - 1);
}

fn served_minor() -> u32 {
    release::MINOR.parse().expect("the minor version is a number")
}

fn manage_deployment(kubectl: &Kubectl, minor: u32) {
    let version = kubectl.output(&["version"], "").expect("kubectl starts");
    assert!(version.stdout.starts_with(format!("Client Version: v1.{minor}.").as_bytes()), "{version:?}");
    assert!(version.stderr.is_empty(), "kubectl sees no version skew: {version:?}");

    run(kubectl, &format!("create namespace kubectl-{minor}"));
    let scoped = |line: &str| format!("--namespace=kubectl-{minor} {line}");
    let assert_prints = |line: &str, expected: &str| {
        let stdout = run(kubectl, &scoped(line));
        assert!(stdout.contains(expected), "kubectl {line}: {expected:?} is not in {stdout}");
    };
    assert_prints("create configmap settings --from-literal=COLOR=red", "configmap/settings created");
    assert_prints("apply -f kustomize/base/web.yaml", "deployment.apps/web created");
    assert_prints("apply -f kustomize/base/web.yaml", "deployment.apps/web unchanged");
    assert_prints("apply --server-side -f kustomize/base/web.yaml", "web serverside-applied");
    assert_prints("rollout status deployment/web --timeout=60s", "successfully rolled out");
    assert_prints("get deployments", "web    1/1     1            1");
    assert_prints("describe deployment/web", "1 desired | 1 updated | 1 total | 1 available");
    assert_prints("explain deployment.spec.replicas", "FIELD: replicas <integer>");
    assert_prints("exec deployment/web -- env", "COLOR=red\n");
    wait_for_output(kubectl, &scoped("logs deployment/web"), "red\n");
    assert_prints("delete deployment/web --cascade=foreground --timeout=60s", "deleted");
    assert_eq!(run(kubectl, &scoped("get replicasets,pods -o name")), "");
}
