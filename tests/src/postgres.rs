//! PostgreSQL as an image and as a StatefulSet.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use xebec_json::{Value, json};

use crate::child_process::expect_success;
use crate::demo::Demo;
use crate::programs;

/// The name under which [`pack_image`] packs it.
pub const IMAGE: &str = "xebec.local/postgres:1";
/// Where the image keeps its database.
pub const DATA_FOLDER: &str = "/var/lib/postgresql/data";

/// It has the pod `NAME-0`, with the claim `data-NAME-0`.
#[must_use]
pub fn stateful_set(name: &str, class: &str, size: &str) -> Value {
    let container =
        json!({"name": "main", "image": IMAGE, "volumeMounts": [{"name": "data", "mountPath": DATA_FOLDER}]});
    let claim = json!({"metadata": {"name": "data"}, "spec": {
        "storageClassName": class, "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}});
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"namespace": "default", "name": name},
        "spec": {"selector": {"matchLabels": {"app": name}}, "volumeClaimTemplates": [claim],
            "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}}})
}

/// Packs Debian's PostgreSQL with the program `xebec`.
///
/// # Panics
/// If it cannot be packed.
pub fn pack_image(xebec: &Path, archive: &Path) {
    let mut pack = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/postgres-image.sh"));
    expect_success(pack.arg(archive).env("XEBEC_BIN", xebec));
}

/// The path of a program in this host's newest PostgreSQL. Debian puts only some of them on the `PATH`.
///
/// # Panics
/// If there is none.
#[must_use]
pub fn host_program(name: &str) -> PathBuf {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    versions
        .map(|version| version.path())
        .max()
        .expect("the package postgresql is installed")
        .join("bin")
        .join(name)
}

/// Gives the image to a demo of one server.
///
/// # Panics
/// If it cannot be packed or imported.
pub fn pack_and_import_postgres(demo: &Demo) {
    let archive = demo.dir().join("postgres.tar");
    pack_image(&programs::xebec(), &archive);
    let mut import = Command::new(programs::xebec());
    import.args(["image", "import"]).arg(&archive);
    expect_success(import.arg("--data-dir").arg(demo.dir().join("single/data")));
}
