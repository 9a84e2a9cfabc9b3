//! Masters that found, join, restart and restore a cluster with encryption.

use std::fs;

use tokio::runtime::{Builder, Runtime};
use xebec_cluster_backup::{BackupContent, staging};
use xebec_rpc::v1::cluster_server::Cluster as _;
use xebec_state::State;

use super::*;
use crate::services::ClusterService;

const KEYS: &str = "
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [secrets], providers: [aesgcm: {keys: [{name: a, secret: AAAAAAAAAAAAAAAAAAAAAA==}]}]}]";

/// A master with its own runtime. Dropping it ends all its tasks, as an exit does.
pub(super) struct IsolatedMaster {
    pub(super) shared: Arc<MasterContext>,
    pub(super) runtime: Runtime,
}

impl IsolatedMaster {
    pub(super) fn start(config: &MasterConfig) -> Self {
        Self::try_start(config).expect("master starts")
    }

    pub(super) fn try_start(config: &MasterConfig) -> Result<Self, MasterError> {
        xebec_transport::tls::install_provider();
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().expect("a runtime");
        let started = runtime.block_on(Box::pin(start(
            config.clone(),
            CancellationToken::new(),
            runtime.handle(),
            runtime.handle(),
        )));
        let (shared, mut tasks) = started?;
        tasks.detach_all();
        Ok(Self { shared, runtime })
    }

    fn has_plain_log(&self) -> bool {
        self.shared.config.data_dir.join("log/0000000000000000.wal").exists()
    }

    pub(super) fn create_token(&self) -> String {
        let purpose =
            CertificatePurpose::Client { name: "admin".into(), groups: vec!["system:masters".into()] };
        let (_, pem) = self.shared.keys().authority().issue(&purpose, self.shared.now()).expect("issued");
        let mut message = v1::CreateTokenRequest { uses: 3, ..Default::default() };
        message.set_use(v1::create_token_request::Use::Master);
        let request = request_with_certificate(certificate_der(&pem).ok(), message);
        let service = ClusterService(self.shared.clone());
        self.runtime.block_on(service.create_token(request)).expect("created").into_inner().token
    }
}

pub(super) fn numbered_config(dir: &TempDir, number: u8) -> MasterConfig {
    MasterConfig {
        name: format!("m{number}"),
        data_dir: dir.path().join(format!("m{number}")),
        client_address: format!("127.77.5.{number}:6443"),
        peer_address: format!("127.77.5.{number}:6444"),
        ..config(dir)
    }
}

pub(super) fn with_keys(config: MasterConfig) -> MasterConfig {
    let path = config.data_dir.with_extension("yaml");
    fs::write(&path, KEYS).expect("written");
    MasterConfig { encryption_provider_config: Some(path), ..config }
}

#[test]
fn encrypted_masters_join_a_plain_one_and_an_earlier_release_does_not() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let first = IsolatedMaster::start(&numbered_config(&dir, 1));
    let token = first.create_token();
    let token_file = dir.path().join("token");
    fs::write(&token_file, &token).expect("written");
    let joining = |number| MasterConfig {
        bootstrap: false,
        join: vec![first.shared.config.client_address.clone()],
        token_file: Some(token_file.clone()),
        ..numbered_config(&dir, number)
    };
    assert!(IsolatedMaster::start(&joining(2)).has_plain_log());
    let second = IsolatedMaster::start(&with_keys(joining(2)));
    let third = IsolatedMaster::start(&with_keys(joining(3)));
    assert_eq!([&first, &second, &third].map(IsolatedMaster::has_plain_log), [true, false, false]);

    let released = v1::JoinMasterRequest { token, name: "m4".into(), feature_level: 1, ..Default::default() };
    let service = ClusterService(first.shared.clone());
    let refusal = first.runtime.block_on(service.join_master(Request::new(released))).expect_err("refused");
    let needed = FeatureLevel::SUPPORTED;
    assert_eq!(
        refusal.message(),
        format!("master m4 supports feature level 1, but the cluster needs {needed}: upgrade m4")
    );
}

#[test]
fn backup_of_an_encrypted_master_restores_with_or_without_keys() {
    let dir = tempfile::tempdir().expect("temporary folder");
    let founder = IsolatedMaster::start(&with_keys(numbered_config(&dir, 11)));
    assert!(!founder.has_plain_log());
    let state = founder.shared.node.state();
    let sealing_key = founder.shared.sealing_key.clone();
    drop(founder);
    for (config, is_plain) in
        [(numbered_config(&dir, 12), true), (with_keys(numbered_config(&dir, 13)), false)]
    {
        let archive = BackupContent {
            taken_at_us: 0,
            sealing_key: sealing_key.clone(),
            state: State::clone(&state),
            history: Vec::new(),
        };
        staging::store(&config.data_dir, archive.encode().map(Ok)).expect("staged");
        for start in ["restore", "restart"] {
            assert_eq!(IsolatedMaster::start(&config).has_plain_log(), is_plain, "{start}");
        }
    }
}
