//! Kubernetes' tests of external storage, on the built-in classes. Some enter their host, and growing a mounted ext4
//! needs a capability that not every machine grants, so all run in guests.

const CLASSES: [&str; 2] = ["local-path", "local-disk"];

/// Parts of the names of the ways in which a test gets its volume.
const PATTERNS: [&str; 5] = [
    "Dynamic PV (default fs)",
    "Dynamic PV (filesystem volmode)",
    "Dynamic PV (block volmode)",
    "Ephemeral-volume (default fs) (late-binding)",
    "Ephemeral-volume (block volmode) (late-binding)",
];

/// Parts of the names of the tests of provisioning, sizes and modes.
const SUBJECTS: [&str; 8] = [
    "] provisioning should provision storage with mount options",
    "] volumes ",
    "] volume-expand ",
    "] volumeMode ",
    "] multiVolume ",
    "] read-write-once-pod ",
    "] ephemeral ",
    "] fsgroupchangepolicy ",
];

/// A test whose name has all parts of an entry skips itself, because of what the classes' descriptions say.
const SKIPPING_TESTS: [&[&str]; 9] = [
    &["different node"],
    &["its clone"],
    &["restored snapshot"],
    &["local-path", "block volmode"],
    &["local-path", "mount options"],
    &["filesystem volmode", "different volume mode"],
    &["block volmode", "read-only"],
    &["block volmode", "mount options"],
    &["[Disruptive]"],
];

/// The flags with which `e2e.test` has these tests.
pub(super) fn flags() -> [String; 2] {
    CLASSES.map(|class| {
        format!("--storage.testdriver={}/../tests/conformance/{class}.yaml", env!("CARGO_MANIFEST_DIR"))
    })
}

pub(super) fn is_selected(name: &str) -> bool {
    let has = |part: &&str| name.contains(part);
    name.starts_with("External Storage")
        && PATTERNS.iter().any(has)
        && SUBJECTS.iter().any(has)
        && !SKIPPING_TESTS.iter().any(|parts| parts.iter().all(has))
}
