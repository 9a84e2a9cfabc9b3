//! kustomize, as `kubectl apply -k` runs it: a base, then an overlay with a generator and a patch.

use xebec_tests::demo::Demo;

use super::{run, wait_for_output};

const LOGS: &str = "-n kustomize logs -l app=web";

pub(crate) fn overlay_rolls_out_generated_settings(demo: &Demo) {
    let kubectl = demo.kubectl();
    run(&kubectl, "create namespace kustomize");
    run(&kubectl, "apply -k kustomize/base");
    wait_for_output(&kubectl, LOGS, "green\n");

    run(&kubectl, "apply -k kustomize/overlay --prune -l part-of=paint");
    run(&kubectl, "-n kustomize rollout status deployment/web --timeout=60s");
    wait_for_output(&kubectl, LOGS, "blue large\nblue large\n");
    let colors = run(&kubectl, "-n kustomize get configmaps -o jsonpath={..COLOR}");
    assert_eq!(colors, "blue", "the base's ConfigMap is pruned");
    assert_eq!(run(&kubectl, "diff -k kustomize/overlay"), "");

    run(&kubectl, "delete -k kustomize/overlay");
    wait_for_output(&kubectl, "-n kustomize get pods -o name", "");
}
