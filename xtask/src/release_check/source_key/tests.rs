//! Which edits change a key, on a small checkout and on this one.

use super::*;
use crate::commands::WorkspaceDirs;

const CODE: &str = "//! A.\n\nfn a() {}\n";
const PART: PartSources = PartSources {
    skipped_packages: &["why"],
    suites: &["replicated"],
    unit_tests_of: &["model"],
    own_paths: &["docs/tutorial.md"],
};

fn small_checkout() -> SourceSnapshot {
    let packages = [
        ("agent", "crates/node/agent"),
        ("model", "crates/base/model"),
        ("why", "crates/clients/why"),
        ("inner", "crates/clients/why/inner"),
        ("e2e", "tests"),
        ("xebec-bench", "bench"),
        ("xebec-fuzz", "fuzz"),
    ];
    let files = ["crates/node/agent/src/lib.rs", "docs/tutorial.md", "tests/tests/all/replicated/seeded.rs"];
    SourceSnapshot {
        packages: packages.into_iter().map(|(name, folder)| (name.into(), folder.into())).collect(),
        files: files.into_iter().map(|file| (file.into(), CODE.into())).collect(),
    }
}

fn changes_key(file: &str, content: &str) -> bool {
    let mut checkout = small_checkout();
    let before = checkout.key(&PART, "").expect("a key");
    checkout.files.insert(file.into(), content.into());
    checkout.key(&PART, "").expect("a key") != before
}

#[test]
fn what_a_part_exercises_changes_its_key() {
    for file in [
        ".cargo/config.toml",
        "Cargo.lock",
        "crates/base/model/src/tests.rs",
        "crates/new/src/lib.rs",
        "crates/node/agent/src/help.md",
        "crates/node/agent/src/lib.rs",
        "crates/clients/why/Cargo.toml",
        "crates/clients/why/inner/src/lib.rs",
        "docs/tutorial.md",
        "proto/cluster.proto",
        "rust-toolchain.toml",
        "scripts/lib.sh",
        "tests/src/lib.rs",
        "tests/tests/all/main.rs",
        "tests/tests/all/replicated.rs",
        "tests/tests/all/replicated/seeded.rs",
    ] {
        assert!(changes_key(file, "changed"), "{file}");
    }
}

#[test]
fn other_files_leave_the_key() {
    for file in [
        "CHANGELOG.md",
        "bench/src/main.rs",
        "crates/node/agent/clippy.toml",
        "crates/node/agent/src/pod/tests.rs",
        "crates/node/agent/src/tests/sample.json",
        "crates/node/agent/tests/containers/main.rs",
        "crates/clients/why/src/lib.rs",
        "docs/other.md",
        "scripts/host-cases.sh",
        "tests/tests/all/dns.rs",
    ] {
        assert!(!changes_key(file, "changed"), "{file}");
    }
}

#[test]
fn unit_tests_within_a_file_leave_the_key_and_code_after_them_does_not() {
    let file = "crates/node/agent/src/lib.rs";
    for tests in ["\n#[cfg(test)]\nmod tests {\n    fn b() {\n    }\n}\n", "\n#[cfg(test)]\nmod tests;\n"] {
        assert!(!changes_key(file, &format!("{CODE}{tests}")), "{tests}");
        assert!(changes_key(file, &format!("{CODE}{tests}\nfn c() {{}}\n")), "{tests}");
        assert!(changes_key("tests/tests/all/replicated/seeded.rs", &format!("{CODE}{tests}")), "{tests}");
    }
}

#[test]
fn the_settings_of_the_build_change_the_key() {
    let key = |settings: &str| small_checkout().key(&PART, settings).expect("a key");
    assert_ne!(key("release"), key("dist"));
}

#[test]
fn an_unknown_name_is_an_error() {
    for (sources, expected) in [
        (PartSources { skipped_packages: &["gone"], ..PART }, "the workspace has no package gone"),
        (PartSources { unit_tests_of: &["gone"], ..PART }, "the workspace has no package gone"),
        (PartSources { suites: &["gone"], ..PART }, "no package has the suite gone below its folder tests/"),
        (PartSources { own_paths: &["gone"], ..PART }, "the checkout has no gone"),
    ] {
        let error = small_checkout().key(&sources, "").expect_err("no key");
        assert_eq!(error.root_cause().to_string(), expected);
    }
}

#[test]
fn git_names_the_files_and_the_release() {
    let folder = tempfile::tempdir().expect("a folder");
    let root = folder.path();
    let run_git = |args: &str| {
        let settings =
            "-c user.name=a -c user.email=a@example.org -c commit.gpgSign=false -c tag.gpgSign=false";
        git(root, &Vec::from_iter(settings.split(' ').chain(args.split(' ')))).expect("git succeeds");
    };
    for file in [".gitignore", "deleted", "ignored", "tracked", "untracked"] {
        fs::write(root.join(file), "ignored").expect("written");
    }
    for args in ["init --quiet", "add deleted tracked", "commit --quiet -m first", "tag other"] {
        run_git(args);
    }
    fs::remove_file(root.join("deleted")).expect("removed");

    let files = Vec::from_iter(read_files(root).expect("read").into_keys());
    assert_eq!(files, [".gitignore", "tracked", "untracked"].map(PathBuf::from));
    assert!(!has_release_tag(root).expect("an answer"));
    run_git("tag v1.0.0");
    assert!(has_release_tag(root).expect("an answer"));
    run_git("commit --quiet --allow-empty -m second");
    assert!(!has_release_tag(root).expect("an answer"));
}

#[test]
fn the_table_fits_this_checkout_and_why_leaves_the_faults_of_volumes() {
    let mut checkout =
        SourceSnapshot::read(&WorkspaceDirs::locate().expect("a workspace").root).expect("read");
    for part in CheckPart::value_variants() {
        checkout.check_names(&part.sources()).expect("part_sources.rs names only what exists");
    }
    let keys = |checkout: &SourceSnapshot| {
        [CheckPart::Replicated, CheckPart::ReplicatedFaults]
            .map(|part| checkout.key(&part.sources(), "").expect("a key"))
    };
    let [scenarios, faults] = keys(&checkout);
    let sentence = checkout.packages["xebec-why"].join("src/sentence.rs");
    checkout.files.insert(sentence, CODE.into());
    let [new_scenarios, new_faults] = keys(&checkout);
    assert_ne!(new_scenarios, scenarios);
    assert_eq!(new_faults, faults);
}
