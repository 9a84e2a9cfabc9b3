//! The leader's loops on a store in memory, as far as they need no node.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_util::task::AbortOnDropHandle;
use xebec_apimachinery::object::Object;
use xebec_apiserver::fake::MemoryStore;
use xebec_apiserver::{ApiServer, ApiServerSettings, RequestContext, Target};
use xebec_cluster_backup::file_names::{file_name, list_times};
use xebec_cluster_backup::{BackupContent, BackupFile, BackupLocation};
use xebec_controllers::EventRecord;
use xebec_json::{Value, json};
use xebec_rpc::v1::backup_response::{Part, Summary};
use xebec_state::{Key, Operation, State, Transaction};
use xebec_volume_records::volume_move::MOVE_TO;

use crate::backups::upkeep_record::UpkeepRecord;
use crate::{MasterHost, ObjectParts, VolumeMaster, VolumeTerm, lead, overview};

struct OnlyMaster(Arc<ApiServer>);

#[tonic::async_trait]
impl MasterHost for OnlyMaster {
    async fn confirm_term(&self, _: u64) -> Result<()> {
        Ok(())
    }

    async fn export_objects(&self) -> Result<ObjectParts> {
        let state = State::clone(&self.0.state());
        let summary = Summary { revision: state.revision(), objects: state.object_count() as u64 };
        let content = BackupContent { taken_at_us: 0, sealing_key: vec![0; 32], state, history: Vec::new() };
        let (start, objects) = content.encode_split();
        let parts = [start].into_iter().chain(objects).map(Part::Data).chain([Part::Summary(summary)]);
        Ok(stream::iter(parts.map(Ok)).boxed())
    }

    fn seal(&self, _: &str, _: &str) -> Result<String> {
        bail!("backups are not enabled in these tests")
    }

    fn unseal(&self, _: &str, _: &str) -> Result<String> {
        bail!("backups are not enabled in these tests")
    }
}

struct TestLeader {
    store: Arc<MemoryStore>,
    master: Arc<VolumeMaster>,
    events: mpsc::UnboundedReceiver<EventRecord>,
    _loops: AbortOnDropHandle<()>,
}

impl TestLeader {
    fn start(default_folder: Option<&Path>) -> Self {
        let store = Arc::new(MemoryStore::default());
        let api = Arc::new(ApiServer::new(store.clone(), ApiServerSettings::default()));
        let host = Box::new(OnlyMaster(api.clone()));
        let master =
            Arc::new(VolumeMaster::new(api, "1".to_owned(), host, default_folder.map(Path::to_owned)));
        let (recorded, events) = mpsc::unbounded_channel();
        let term = VolumeTerm {
            master: master.clone(),
            number: 1,
            since: Instant::now(),
            revisions: master.api.store().revisions(),
            record_event: Arc::new(move |event| {
                recorded.send(event).expect("the test listens");
                Box::pin(async {})
            }),
        };
        Self { store, master, events, _loops: AbortOnDropHandle::new(tokio::spawn(lead(term))) }
    }

    async fn create(&self, object: &Value) {
        let object = Object::from_typed(object);
        let target = Target::from_object(&object).expect("a known kind");
        self.master.api.create(&RequestContext::internal("test"), &target, object).await.expect("created");
    }

    async fn request_objects(&self) -> UpkeepRecord {
        let mut revisions = self.master.api.store().revisions();
        UpkeepRecord::edit(&self.master, None, |record| record.objects_requests += 1).await.expect("stored");
        let is_served = |_: &u64| !UpkeepRecord::load(&self.master.state()).are_objects_requested();
        timeout(Duration::from_secs(120), revisions.wait_for(is_served))
            .await
            .expect("in time")
            .expect("open");
        UpkeepRecord::load(&self.master.state())
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_move_has_its_event_also_when_writes_are_slow() {
    let mut leader = TestLeader::start(None);
    leader.store.set_latency(Duration::from_secs(1));
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {"name": "v", "annotations": {MOVE_TO: "n2"}},
        "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/data"}}});
    leader.create(&volume).await;

    let event =
        timeout(Duration::from_secs(60), leader.events.recv()).await.expect("in time").expect("an event");
    assert_eq!(
        event.message,
        "The volume does not move to node n2: only volumes of the built-in classes move"
    );
    let stored = leader.master.state().get(&Key::new("persistentvolumes", "", "v")).cloned();
    let stored = stored.as_ref().and_then(xebec_apiserver::store::decode_entry).expect("it stays");
    assert_eq!(stored.annotation(MOVE_TO), None);
}

#[tokio::test]
async fn the_default_setting_saves_the_objects_and_expires_only_its_own_files() {
    let etc = tempfile::tempdir().expect("a folder");
    let target = etc.path().join("target");
    let set = |text: &str| fs::write(etc.path().join("backup.environment"), text).expect("written");
    fs::write(etc.path().join("backup.passphrase"), "\u{feff}three masts\r\n").expect("written");
    set("XEBEC_BACKUP_KEEP=a week");
    let leader = TestLeader::start(Some(etc.path()));
    let first = json!({"apiVersion": "v1", "kind": "Namespace",
        "metadata": {"name": "kube-system", "creationTimestamp": "2020-02-01T00:00:00Z"}});
    let put = Operation::Put(
        Key::new("namespaces", "", "kube-system"),
        Object::from_typed(&first).to_json().into(),
    );
    let founding = Transaction { operations: vec![put], ..Transaction::default() };
    leader.master.api.store().propose(founding).await.expect("stored");

    leader.request_objects().await;
    let problems = overview(&leader.master.state(), Timestamp::now()).problems;
    assert!(
        matches!(&problems[..], [it] if it.ends_with("backup.environment: give a number of days")),
        "{problems:?}"
    );

    // A day of the cluster that the host had before, and one of this cluster.
    let time = |text: &str| format!("2020-{text}:00:00Z").parse::<Timestamp>().expect("a time");
    let earlier = ["01-01T01", "01-01T02", "02-02T01", "02-02T02", "02-02T03"].map(time);
    fs::create_dir(&target).expect("created");
    for time in earlier {
        fs::write(target.join(file_name(time)), "").expect("written");
    }
    set(&format!("\u{feff}# XEBEC_BACKUP_KEEP=none\r\nXEBEC_BACKUP_TARGET = \"{}\"\r\n", target.display()));
    let saved_at = leader.request_objects().await.default_saved_at.expect("saved");
    assert_eq!(overview(&leader.master.state(), Timestamp::now()).problems, Vec::<String>::new());
    let folder = BackupLocation::Local(target);
    let left = list_times(&folder).await.expect("listed");
    assert_eq!(left[..4], [earlier[0], earlier[1], earlier[3], earlier[4]]);
    let file = folder.join(&file_name(saved_at)).open().await.expect("opened");
    let saved = BackupFile::verify(file).expect("it is whole").decrypt(b"three masts").expect("decrypted");
    assert!(saved.state.get(&Key::new("namespaces", "", "kube-system")).is_some());
}
