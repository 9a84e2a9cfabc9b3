//! Masters whose data folder has a file that is missing, empty or damaged.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use xebec_raft::identity::Identity;

use super::encryption::{IsolatedMaster, numbered_config, with_keys};
use super::*;
use crate::pki::CertificateAuthority;

/// The configuration of a master that has founded a cluster and stopped.
fn founder(dir: &TempDir) -> MasterConfig {
    let config = MasterConfig { admin_kubeconfig: Some(dir.path().join("admin.kubeconfig")), ..config(dir) };
    IsolatedMaster::start(&config);
    config
}

fn refusal(config: &MasterConfig) -> String {
    let error = IsolatedMaster::try_start(config).err().expect("the start is refused");
    error.to_string().replace(&config.data_dir.display().to_string(), "DIR")
}

fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(dir).expect("a folder").map(|entry| entry.expect("readable").path());
    let read = |path: PathBuf| match fs::read(&path) {
        Ok(bytes) => [(path, bytes)].into(),
        Err(_) => contents(&path),
    };
    paths.flat_map(read).collect()
}

/// Gives a file this content. `None` removes it.
fn replace(path: &Path, content: Option<&[u8]>) {
    content.map_or_else(|| fs::remove_file(path), |bytes| fs::write(path, bytes)).expect("replaced");
}

#[test]
fn master_without_its_identity_changes_nothing() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let config = with_keys(founder(&dir));
    let cluster_id = IsolatedMaster::start(&config).shared.cluster_id.clone();
    let meta = config.data_dir.join("meta.json");
    let aside = dir.path().join("aside");
    fs::rename(&meta, &aside).expect("moved");
    let before = contents(&config.data_dir);
    let kubeconfig = fs::read(dir.path().join("admin.kubeconfig")).expect("exists");
    let joining = MasterConfig { bootstrap: false, join: vec!["127.0.0.1:1".into()], ..config.clone() };
    for config in [&config, &joining] {
        expect!["DIR/meta.json is missing, but the folder has data of a cluster (log), so nothing was changed: put this master's file back and restart; if it is lost, to rejoin: remove the old member (`xctl cluster remove-master m1`), move DIR aside, save a master token (`xctl token create --master`) to token_file, list the other masters in join, and restart; in a cluster of one or two masters, restore a backup instead"]
            .assert_eq(&refusal(config));
    }
    assert!(contents(&config.data_dir) == before);
    assert_eq!(fs::read(dir.path().join("admin.kubeconfig")).expect("exists"), kubeconfig);
    fs::rename(&aside, &meta).expect("moved back");
    assert_eq!(IsolatedMaster::start(&config).shared.cluster_id, cluster_id);

    // The databases may be on disks that are not mounted.
    fs::remove_file(meta).expect("removed");
    fs::remove_file(config.data_dir.join("encryption.json")).expect("removed");
    ["log", "state"].iter().for_each(|name| fs::remove_dir_all(config.data_dir.join(name)).expect("removed"));
    assert!(refusal(&config).contains("data of a cluster (pki)"));
}

#[test]
fn interrupted_first_start_begins_again() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let config = MasterConfig { admin_kubeconfig: Some(dir.path().join("admin.kubeconfig")), ..config(&dir) };
    // Writing the kubeconfig fails, which is the last step before the identity.
    let obstacle = dir.path().join("etc");
    fs::write(&obstacle, "").expect("written");
    let failing =
        MasterConfig { admin_kubeconfig: Some(obstacle.join("admin.kubeconfig")), ..config.clone() };
    for _ in 0..2 {
        assert!(refusal(&failing).contains("/etc: "));
        assert!(config.data_dir.join("log/0000000000000000.wal").exists());
    }
    fs::write(dir.path().join("admin.kubeconfig"), "of the interrupted start").expect("written");
    let cluster_id = IsolatedMaster::start(&config).shared.cluster_id.clone();

    // A start ended between storing the identity and removing its mark.
    fs::write(config.data_dir.join("founding"), "").expect("written");
    assert_eq!(IsolatedMaster::start(&config).shared.cluster_id, cluster_id);
    fs::remove_file(config.data_dir.join("meta.json")).expect("removed");
    assert!(refusal(&config).contains("meta.json is missing"));
}

#[test]
fn certificates_of_the_ports_are_written_anew() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let first = IsolatedMaster::start(&numbered_config(&dir, 21));
    let token_file = dir.path().join("token");
    fs::write(&token_file, first.create_token()).expect("written");
    let join = vec![first.shared.config.client_address.clone()];
    let config =
        MasterConfig { bootstrap: false, join, token_file: Some(token_file), ..numbered_config(&dir, 22) };
    IsolatedMaster::start(&config);
    let files = PkiFiles::open(&config.data_dir).expect("opens");
    let read = |name: String| files.read_text(&name).expect("a file");
    for (extension, content) in [("crt", None), ("key", None), ("crt", Some("")), ("key", Some("x"))] {
        for port in ["serving", "peer"] {
            replace(&config.data_dir.join(format!("pki/{port}.{extension}")), content.map(str::as_bytes));
        }
        let second = IsolatedMaster::start(&config);
        second.runtime.block_on(retry_join_step(|| second.shared.node.barrier())).expect("a quorum");
        for port in ["serving", "peer"] {
            let key = read(format!("{port}.key"));
            let certificate = read(format!("{port}.crt"));
            ServingCertificate::new(&key, &certificate, &read("ca.crt".into())).expect("valid key pair");
        }
    }
}

#[test]
fn certificates_of_the_cas_are_written_anew() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let config = founder(&dir);
    let foreign_ca = CertificateAuthority::create("other", SystemClock.now()).expect("a CA");
    let no_certificate = pem::encode(&pem::Pem::new("CERTIFICATE", *b"none"));
    let paths = ["pki/ca.crt", "pki/peer-ca.crt"].map(|file| config.data_dir.join(file));
    let intact = fs::read(&paths[0]).expect("exists");
    for content in [None, Some(""), Some(&no_certificate), Some(foreign_ca.certificate())] {
        paths.iter().for_each(|path| replace(path, content.map(str::as_bytes)));
        IsolatedMaster::start(&config);
        assert!(paths.iter().all(|path| fs::read(path).expect("exists") == intact), "{content:?}");
    }
}

#[test]
fn damaged_files_are_refused_with_their_cure() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let config = founder(&dir);
    let own = Identity::load(&config.data_dir, "m1").expect("valid").expect("exists");
    let [other_id, other_cluster] = [(own.raft_id ^ 1, own.cluster_id.as_str()), (own.raft_id, "other")]
        .map(|(raft_id, cluster_id)| serde_json::to_vec(&Identity::new(raft_id, cluster_id)).expect("JSON"));
    let from_master = "from another master";
    let own_file = "this master's own file";
    let cases: [(&str, Option<&[u8]>, &str); 5] = [
        ("pki/sealing.key", None, from_master),
        ("pki/sealing.key", Some(b""), from_master),
        ("pki/sealing.key", Some(&[7; 32]), from_master),
        ("meta.json", Some(&other_id), own_file),
        ("meta.json", Some(&other_cluster), own_file),
    ];
    for (file, content, cure) in cases {
        let path = config.data_dir.join(file);
        let intact = fs::read(&path).expect("exists");
        replace(&path, content);
        let message = refusal(&config);
        assert!(message.starts_with(&format!("DIR/{file}: ")) && message.contains(cure), "{message}");
        assert_eq!(fs::read(&path).ok().as_deref(), content);
        replace(&path, Some(&intact));
    }
    assert_eq!(IsolatedMaster::start(&config).shared.cluster_id, own.cluster_id);
}
