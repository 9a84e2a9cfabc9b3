//! A member that restarts with changing configurations.

use std::assert_matches;
use std::collections::BTreeMap;
use std::fs;

use base64::Engine as _;
use expect_test::expect;
use tempfile::TempDir;
use xebec_state::{Key, Operation, State, Transaction};

use super::*;
use crate::node::stores::OpenStores;
use crate::tests::QUICK;
use crate::{DATA_KEY_FILE, Member, RaftNode, RaftNodeOptions, RaftTimings};

pub(super) const IDENTITY: &str = "identity: {}";
const FIRST_SEGMENT: &str = "0000000000000000.wal";
pub(super) const MARKER: &str = "the treasure is under the third mast";

pub(super) fn aesgcm(name: &str, byte: u8) -> String {
    let secret = base64::engine::general_purpose::STANDARD.encode([byte; 32]);
    format!("aesgcm: {{keys: [{{name: {name}, secret: {secret}}}]}}")
}

/// A file with one entry for each list of providers.
pub(super) fn configuration(entries: &[&[&str]]) -> String {
    let entries = entries.iter().map(|providers| {
        let providers = Vec::from_iter(providers.iter().map(|provider| format!("{{{provider}}}")));
        format!("{{resources: [secrets], providers: [{}]}}", providers.join(", "))
    });
    let entries = Vec::from_iter(entries).join(", ");
    format!("apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources: [{entries}]")
}

pub(super) struct TestFolder {
    pub(super) root: TempDir,
    data: PathBuf,
    secrets: Vec<Key>,
}

impl TestFolder {
    pub(super) fn new() -> Self {
        let root = tempfile::tempdir().expect("temporary folder");
        let data = root.path().join("data");
        fs::create_dir(&data).expect("created");
        Self { root, data, secrets: Vec::new() }
    }

    async fn plan(&self, providers: &[&str]) -> Result<EncryptionPlan, EncryptionError> {
        let path = self.root.path().join("encryption.yaml");
        fs::write(&path, configuration(&[providers])).expect("written");
        EncryptionPlan::new(&self.data, (!providers.is_empty()).then_some(path.as_path())).await
    }

    fn identity(&self) -> Identity {
        Identity::load(&self.data, "m1").expect("valid").unwrap_or_else(|| Identity::new(1, "test"))
    }

    /// Starts the member, checks the Secrets of all earlier runs, adds one of several chunks, and stops.
    /// Returns the fingerprint of the data key.
    pub(super) async fn run(&mut self, providers: &[&str]) -> Option<String> {
        let plan = self.plan(providers).await.expect("planned");
        let mut identity = self.identity();
        if let Some(cipher) = plan.present_cipher() {
            crate::upgrade_folder(&self.data, "m1", cipher, &mut identity).expect("converted");
        }
        plan.apply("m1").expect("applied");
        if plan.source.is_none() {
            let seeded = crate::seed_databases(
                &self.data,
                &plan.cipher(),
                1,
                Member::default(),
                State::default(),
                Vec::new(),
            );
            seeded.expect("seeded");
            identity.store(&self.data).expect("stored");
        }
        let options = RaftNodeOptions {
            dir: self.data.clone(),
            cipher: plan.cipher(),
            cluster_id: identity.cluster_id,
            raft_id: identity.raft_id,
            member: Member::default(),
            peer_tls: None,
            timings: RaftTimings::default(),
            settings: QUICK,
            expect_log: true,
        };
        let node = RaftNode::start(options).await.expect("starts");
        let key = Key::new("secrets", "default", &self.secrets.len().to_string());
        let value = MARKER.repeat(2000);
        let operations = vec![Operation::Put(key.clone(), value.clone().into())];
        node.propose(&Transaction { operations, ..Transaction::default() }).await.expect("written");
        self.secrets.push(key);
        assert!(self.secrets.iter().all(|key| node.state().get(key).expect("kept").value == value));
        node.shutdown().await;
        plan.cipher().fingerprint()
    }

    /// The error of a start, which must leave every file as it is.
    pub(super) async fn refusal(&self, providers: &[&str]) -> String {
        let before = self.files();
        let error = self.plan(providers).await.err().expect("refused");
        assert!(self.files() == before, "{error}");
        error.to_string().replace(&*self.root.path().to_string_lossy(), "/DIR")
    }

    fn files(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        xebec_tests::folder_content::read_files(&self.data)
    }

    pub(super) fn contains(&self, text: &str) -> bool {
        xebec_tests::folder_content::contains(&self.data, text)
    }

    /// The number of logs and states.
    fn database_count(&self) -> usize {
        self.files().keys().filter(|path| path.ends_with("db") || path.ends_with(FIRST_SEGMENT)).count()
    }
}

#[tokio::test]
async fn folder_is_encrypted_rotated_and_decrypted() {
    let mut folder = TestFolder::new();
    let one = aesgcm("one", 1);
    let two = aesgcm("two", 2);
    let summary = |folder: &TestFolder| (folder.contains(MARKER), folder.database_count());
    folder.run(&[IDENTITY, &one]).await;
    assert_eq!(summary(&folder), (true, 2));
    let first = folder.run(&[&one, IDENTITY]).await;
    assert_eq!(summary(&folder), (false, 2));
    assert_eq!(folder.run(&[&one, &two]).await, first);
    let second = folder.run(&[&two, &one]).await;
    assert_ne!(second, first);
    assert_eq!(summary(&folder), (false, 2));
    folder.run(&[IDENTITY, &two]).await;
    assert_eq!(summary(&folder), (true, 2));
    assert_eq!(folder.run(&[]).await, None);
}

#[tokio::test]
async fn missing_or_wrong_key_is_named_and_changes_nothing() {
    let mut folder = TestFolder::new();
    let one = aesgcm("one", 1);
    folder.run(&[&one]).await;
    let missing = folder.refusal(&[]).await;
    expect![[r#"the data folder is encrypted with aesgcm key "one", which encryption_provider_config does not list: add it, and keep it until this master has started with another key listed first"#]].assert_eq(&missing);
    assert_eq!(folder.refusal(&[&aesgcm("two", 1), IDENTITY]).await, missing);
    expect![[r#"aesgcm key "one" does not decrypt the data folder: restore its secret, and give a new secret a new name"#]].assert_eq(&folder.refusal(&[&aesgcm("one", 2)]).await);
    let key_file = folder.data.join(DATA_KEY_FILE);
    let aside = folder.root.path().join("aside");
    fs::rename(&key_file, &aside).expect("moved");
    expect!["/DIR/data/encryption.json: not found: the data folder cannot be decrypted without this file: put it back, or replace this master"].assert_eq(&folder.refusal(&[&one]).await);
    fs::rename(&aside, &key_file).expect("moved");
    folder.run(&[&one]).await;
}

#[tokio::test]
async fn interrupted_change_can_be_finished_or_abandoned() {
    let mut folder = TestFolder::new();
    let key = aesgcm("one", 1);
    let plain = [IDENTITY, &key];
    let encrypted = [key.as_str(), IDENTITY];
    folder.run(&plain).await;
    for is_committed in [false, true] {
        for (interrupted, next) in
            [(encrypted, plain), (encrypted, encrypted), (plain, encrypted), (plain, plain)]
        {
            let plan = folder.plan(&interrupted).await.expect("planned");
            let source = plan.source.clone().expect("a member");
            let target = plan.cipher();
            rewrite::copy_databases(&folder.data, "m1", &source, &target).expect("copied");
            if is_committed {
                plan.target.store(&folder.data).expect("stored");
            }
            // The other generation is half written, or half deleted.
            let [log, _] =
                crate::disk::generation::folders(&folder.data, if is_committed { &source } else { &target });
            fs::write(log.join(FIRST_SEGMENT), "torn").expect("written");
            folder.run(&next).await;
            assert_eq!(folder.database_count(), 2);
            assert_eq!(folder.data.join(DATA_KEY_FILE).exists(), next == encrypted);
        }
    }
}

#[tokio::test]
async fn folder_without_its_log_is_not_rewritten() {
    let mut folder = TestFolder::new();
    folder.run(&[]).await;
    fs::remove_dir_all(folder.data.join("log")).expect("removed");
    let applied = folder.plan(&[&aesgcm("one", 1)]).await.expect("planned").apply("m1");
    assert_matches!(applied, Err(EncryptionError::Store(StartError::LostLog { .. })));
    assert!(folder.contains(MARKER) && !folder.data.join(DATA_KEY_FILE).exists());
}

#[tokio::test]
async fn released_folder_gets_encrypted() {
    let mut folder = TestFolder::new();
    let key = aesgcm("one", 1);
    crate::disk::migration::tests::unpack_released_folder(&folder.data);
    assert!(folder.contains("\"metadata\""));
    folder.run(&[&key]).await;
    assert!(!folder.contains("\"metadata\""));
    let cipher = folder.plan(&[&key]).await.expect("planned").cipher();
    let state = OpenStores::open(&folder.data, "m1", &cipher, true, QUICK).expect("opens").applied.state;
    assert!(state.get(&Key::new("configmaps", "harbour", "last")).is_some());
    assert_eq!(state.event_records("secrets", state.revision() - 1).count(), 1, "watches can continue");
}

#[tokio::test]
async fn encrypted_folder_with_a_sled_log_is_converted() {
    let mut folder = TestFolder::new();
    crate::disk::migration::tests::unpack_folders_with_events(folder.root.path());
    fs::rename(folder.root.path().join("encrypted"), &folder.data).expect("moved");
    assert_eq!(folder.identity().format, 2);
    let key = aesgcm("one", 1);
    folder.run(&[&key]).await;
    assert_eq!((folder.identity().format, folder.contains(MARKER)), (3, false));
    let cipher = folder.plan(&[&key]).await.expect("planned").cipher();
    let state = OpenStores::open(&folder.data, "m1", &cipher, true, QUICK).expect("opens").applied.state;
    assert!(state.get(&Key::new("configmaps", "default", "kept")).is_some());
}
