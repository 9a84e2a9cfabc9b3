//! Runs openraft's storage test suite against these stores.

use openraft::testing::log::{StoreBuilder, Suite};
use tempfile::TempDir;

use crate::disk::record_cipher::RecordCipher;
use crate::log::store::LogStore;
use crate::state::machine::{PublishedState, StateMachine};
use crate::state::store::StateStore;
use crate::tests::QUICK;
use crate::types::TypeConfig;

struct TempStoreBuilder;

impl StoreBuilder<TypeConfig, LogStore, StateMachine, TempDir> for TempStoreBuilder {
    async fn build(&self) -> Result<(TempDir, LogStore, StateMachine), openraft::StorageError<TypeConfig>> {
        let dir = tempfile::tempdir().expect("temporary folder");
        let (log, _) =
            LogStore::open(&dir.path().join("log"), RecordCipher::default()).expect("a fresh log opens");
        let (store, loaded) = StateStore::open(
            &dir.path().join("state"),
            RecordCipher::default(),
            log.durable_position(),
            QUICK,
        )
        .expect("a fresh state opens");
        let applied = loaded.applied;
        let published = PublishedState::new(&applied);
        Ok((dir, log.clone(), StateMachine::new(applied, store, published, log)))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn openraft_accepts_the_stores() {
    Suite::test_all(TempStoreBuilder).await.expect("suite passes");
}
