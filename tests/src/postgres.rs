//! PostgreSQL on a demo of one server.

use std::path::Path;
use std::process::Command;

use crate::demo::Demo;
use crate::programs;

/// The pod `pg-0`, with the claim `data-pg-0` of the default class.
pub const DATABASE: &str = r#"
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: pg}
spec:
  selector: {matchLabels: {app: pg}}
  template:
    metadata: {labels: {app: pg}}
    spec:
      containers:
      - name: main
        image: xebec.local/postgres:1
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
"#;

/// Gives the server the image of [`DATABASE`].
///
/// # Panics
/// If it cannot be packed or imported.
pub fn pack_and_import_postgres(demo: &Demo) {
    let archive = demo.dir().join("postgres.tar");
    let mut pack = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/postgres-image.sh"));
    pack.arg(&archive).env("XEBEC_BIN", programs::xebec());
    let mut import = Command::new(programs::xebec());
    import.args(["image", "import"]).arg(&archive).arg("--data-dir").arg(demo.dir().join("single/data"));
    for mut command in [pack, import] {
        let output = command.output().expect("the program starts");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
}
