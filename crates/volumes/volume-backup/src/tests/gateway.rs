//! A node reads and names only the data of its job's claims, and adds only what is true.

use std::collections::BTreeSet;
use std::fs;

use anyhow::Result;
use futures::StreamExt as _;
use tokio::sync::mpsc;
use xebec_node_rpc::v1::from_worker::Message;
use xebec_node_rpc::v1::storage_call::Action;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{
    BackupSource, BackupTask, FromWorker, JobResult, RepositoryFileKind as FileKind, RestoreTask,
    StorageAnswer, StorageCall, StorageRange, to_worker,
};
use xebec_rpc::v1::VolumeBackup;

use super::damage::BackedUpVolume;
use super::{TestRepository, spawn_worker};
use crate::{NodeJob, RunningJob, StorageAccess, WorkerChannel};

const WHOLE: Action = Action::Read(StorageRange { offset: 0, length: u32::MAX });

fn call(kind: FileKind, id: &str, action: Action) -> StorageCall {
    StorageCall {
        kind: kind.into(),
        id: format!("{id:0<64}"),
        action: Some(action),
        ..StorageCall::default()
    }
}

fn back_up_after(parent: &VolumeBackup) -> Task {
    let source = BackupSource { parent_id: parent.id.clone(), ..BackupSource::default() };
    Task::BackUp(BackupTask { sources: vec![source], pause_limit_millis: 0 })
}

fn restore(backup: &VolumeBackup) -> Task {
    Task::Restore(RestoreTask { backup: Some(backup.clone()), ..RestoreTask::default() })
}

impl TestRepository {
    /// Plays a node that makes these calls, and then reports these backups.
    async fn play_node(
        &self,
        task: Task,
        calls: Vec<StorageCall>,
        backups: Vec<VolumeBackup>,
    ) -> Result<Vec<StorageAnswer>> {
        let job = NodeJob::new(self.key.clone(), task)?;
        assert_ne!(job.on_node.key, job.gateway.key);
        let (sender, mut requests) = mpsc::channel(1);
        let (messages, mut sent) = mpsc::unbounded_channel();
        let node = WorkerChannel {
            sender,
            messages: futures::stream::poll_fn(move |it| sent.poll_recv(it)).boxed(),
        };
        let worker = NodeJob::connect(node, spawn_worker(job.gateway));
        let send = |message| drop(messages.send(Ok(FromWorker { message: Some(message) })));
        let play = async {
            let mut answers = Vec::new();
            for call in calls {
                send(Message::Call(call));
                match requests.recv().await.and_then(|request| request.message) {
                    Some(to_worker::Message::Answer(answer)) => answers.push(answer),
                    _ => break,
                }
            }
            send(Message::Result(JobResult { backups, ..JobResult::default() }));
            answers
        };
        let (outcome, answers) =
            tokio::join!(RunningJob::new(worker, self.storage(StorageAccess::Append)).finish(), play);
        outcome.map(|_| answers)
    }
}

#[tokio::test]
async fn a_node_sees_only_the_data_of_its_own_claim() {
    let repository = TestRepository::create_quickly().await;
    let other = BackedUpVolume::new(&repository, &[1, 2, 3]).await;
    let own = BackedUpVolume::new(&repository, &[1, 4]).await;
    let name = |file: &std::path::Path| file.file_name().expect("a file").to_string_lossy().into_owned();
    let shared_pack = name(&other.data_pack);
    for task in [back_up_after(&own.backup), restore(&own.backup)] {
        let calls = vec![
            call(FileKind::Snapshot, "", Action::List(true)),
            call(FileKind::Pack, "", Action::List(true)),
            call(FileKind::Key, "", Action::List(true)),
            call(FileKind::Pack, &shared_pack, WHOLE),
            call(FileKind::Pack, &name(&other.tree_pack), WHOLE),
            call(FileKind::Snapshot, &other.backup.id, WHOLE),
            call(FileKind::Index, &name(&other.index_file), WHOLE),
        ];
        let answers = repository.play_node(task, calls, Vec::new()).await.expect("answered");
        let names = |answer: &StorageAnswer| BTreeSet::from_iter(answer.sizes.keys().cloned());
        assert_eq!(names(&answers[0]), BTreeSet::from([own.backup.id.clone()]));
        let packs = [shared_pack.clone(), name(&own.data_pack), name(&own.tree_pack)];
        assert_eq!(names(&answers[1]), BTreeSet::from(packs));
        assert_eq!(names(&answers[2]), BTreeSet::new());
        let shown = answers[3].content.clone().expect("it has a chunk of the claim");
        assert!((20_000..21_000).contains(&shown.len()), "one of three chunks has {} bytes", shown.len());
        let stored = fs::read(&other.data_pack).expect("read");
        assert!(!stored.windows(32).any(|part| part == &shown[100..132]), "it is under another key");
        assert!(answers[4..].iter().all(|answer| answer.content.is_none()), "{answers:?}");
    }
}

#[tokio::test]
async fn a_node_cannot_take_over_the_tree_of_another_claim() {
    let repository = TestRepository::create_quickly().await;
    let other = BackedUpVolume::new(&repository, &[1]).await;
    let own = BackedUpVolume::new(&repository, &[2]).await;
    let report = async |backup: &VolumeBackup| {
        repository.play_node(back_up_after(&own.backup), Vec::new(), vec![backup.clone()]).await
    };
    report(&own.backup).await.expect("nothing has changed");
    let error = report(&other.backup).await.expect_err("it is refused");
    assert_eq!(error.to_string(), "the node has named data that is not that of its claims");
}

#[tokio::test]
async fn a_node_changes_no_file() {
    let repository = TestRepository::create_quickly().await;
    let own = BackedUpVolume::new(&repository, &[1]).await;
    let write = || Action::Write(fs::read(&own.data_pack).expect("read").into());
    let backup = || back_up_after(&own.backup);
    for (task, call, expected) in [
        (backup(), call(FileKind::Pack, "", write()), "a damaged pack"),
        (backup(), call(FileKind::Pack, "", Action::Remove(true)), "may not change"),
        (backup(), call(FileKind::Snapshot, "", write()), "may not change"),
        (backup(), call(FileKind::Config, "", write()), "may not change"),
        (backup(), call(FileKind::Key, "", write()), "may not change"),
        (restore(&own.backup), call(FileKind::Index, "", write()), "may not change"),
    ] {
        let error = repository.play_node(task, vec![call], Vec::new()).await.expect_err("it is refused");
        assert!(error.to_string().contains(expected), "{error:#}");
    }
    assert_eq!(repository.packs().len(), 2);
}
