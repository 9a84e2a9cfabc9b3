//! The official Python client from PyPI, driven by `python/tour.py`.

use std::path::Path;

use expect_test::expect;
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::python_packages::python_with;

use super::FIXTURES;

const REQUIREMENTS: &str = include_str!("python/requirements.txt");

pub(crate) fn client_manages_a_pod(demo: &Demo) {
    let mut tour = python_with(REQUIREMENTS, &Path::new(env!("CARGO_TARGET_TMPDIR")).join("python-client"));
    tour.current_dir(FIXTURES).arg("python/tour.py").env("KUBECONFIG", demo.kubeconfig());
    // The client keeps keys and its discovery cache in the temporary folder.
    tour.env("TMPDIR", demo.dir());
    expect![[r#"
        version: 1
        nodes: ['n1', 'n2']
        watch: Running
        log: hello
        exec: ['out in', 'err', 3]
        port-forward: HTTP/1.1 200 OK
        patch: {'color': 'green'}
        stale replace: 409 Conflict
        apply: ['color', 'size']
        deleted: web
    "#]]
    .assert_eq(&expect_success(&mut tour));
}
