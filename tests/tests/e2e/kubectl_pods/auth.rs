//! `kubectl auth whoami` and `can-i`, as the admin and with impersonation.

use expect_test::expect;

use xebec_tests::demo::Demo;

const AS_EVE: [&str; 2] = ["--as=eve", "--as-group=system:authenticated"];

pub(crate) fn whoami_shows_user_and_groups(demo: &Demo) {
    let kubectl = demo.kubectl();
    expect![[r"
        ATTRIBUTE   VALUE
        Username    xebec-admin
        Groups      [system:masters system:authenticated]
    "]]
    .assert_eq(&kubectl.run(&["auth", "whoami"]).expect("the request succeeds"));
    let stdout = kubectl.run(&[&["auth", "whoami"][..], &AS_EVE].concat()).expect("the request succeeds");
    assert!(stdout.contains("\nUsername    eve\n"), "{stdout}");
}

pub(crate) fn can_i_follows_rbac(demo: &Demo) {
    let kubectl = demo.kubectl();
    let can = |words: &[&str], extra_args: &[&str]| {
        let output =
            kubectl.output(&[&["auth", "can-i"], words, extra_args].concat(), "").expect("kubectl starts");
        (String::from_utf8_lossy(&output.stdout).trim_end().to_owned(), output.status.code())
    };
    let yes = ("yes".to_owned(), Some(0));
    let no = ("no".to_owned(), Some(1));
    for words in [
        &["create", "pods"][..],
        &["get", "pods", "--subresource=log"],
        &["delete", "deployment/website"],
        &["*", "*"],
        &["get", "/healthz"],
    ] {
        assert_eq!(can(words, &[]), yes, "the admin: {words:?}");
        let expected_for_eve = if words.contains(&"/healthz") { &yes } else { &no };
        assert_eq!(can(words, &AS_EVE), *expected_for_eve, "eve: {words:?}");
    }
    assert_eq!(can(&["create", "pods"], &["--as=eve", "--as-group=system:masters"]), yes);
    let list =
        kubectl.run(&[&["auth", "can-i", "--list"][..], &AS_EVE].concat()).expect("the result is a list");
    assert!(list.contains("selfsubjectaccessreviews.authorization.k8s.io"), "{list}");
    assert!(!list.contains("pods"), "{list}");
}
