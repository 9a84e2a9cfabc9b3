//! A restore goes on with what an earlier attempt has left.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, symlink};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::StreamExt as _;
use xebec_file_tree::TreeReceiver;
use xebec_node_rpc::v1::from_worker::Message;
use xebec_node_rpc::v1::storage_call::Action;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{FromWorker, RepositoryFileKind, RestoreTask, StorageCall};
use xebec_tests::random_tree::assert_equal_trees;

use super::{TestRepository, new_folder, write_noise};
use crate::{RunningJob, StorageAccess};

const MEBIBYTE: u64 = 1 << 20;

#[tokio::test]
async fn an_interrupted_restore_fetches_only_the_rest() {
    let repository = TestRepository::create_quickly().await;
    let volume = new_folder();
    write_noise(&volume.path().join("a"), 1, 2 << 20);
    fs::hard_link(volume.path().join("a"), volume.path().join("b")).expect("linked");
    symlink("a", volume.path().join("c")).expect("linked");
    write_noise(&volume.path().join("table"), 2, 14 << 20);
    let backup = repository.back_up(volume.path(), None, |_| "").await.expect("backed up");
    let scratch = new_folder();

    // Returns the mebibytes that it has fetched, unless the target fails first.
    let attempt = async |limit_bytes: u64| {
        let task = Task::Restore(RestoreTask { backup: Some(backup.clone()), ..RestoreTask::default() });
        let (mut worker, threads) = repository.start_worker_with_threads(task, scratch.path());
        let fetched = Arc::new(AtomicU64::new(0));
        let counter = fetched.clone();
        let count = move |message: anyhow::Result<FromWorker>| {
            if let Ok(FromWorker { message: Some(Message::Call(call)) }) = &message
                && let StorageCall { kind, action: Some(Action::Read(range)), .. } = call
                && *kind == i32::from(RepositoryFileKind::Pack)
                && range.length > 1 << 20
            {
                anyhow::ensure!(counter.fetch_add(range.length.into(), Ordering::Relaxed) < limit_bytes);
            }
            message
        };
        worker.messages = worker.messages.map(count).boxed();
        let outcome = RunningJob::new(worker, repository.storage(StorageAccess::Read)).finish().await;
        tokio::task::spawn_blocking(|| threads.into_iter().for_each(|thread| drop(thread.join())))
            .await
            .expect("they end with the job");
        outcome.ok().map(|_| fetched.load(Ordering::Relaxed) / MEBIBYTE)
    };
    assert_eq!(attempt(10 * MEBIBYTE).await, None);
    assert_eq!(attempt(u64::MAX).await, Some(6));
    let copy = TreeReceiver::root_in(scratch.path());
    assert_equal_trees(volume.path(), &copy, 0);

    // A loss of power has left a gap. The file with two names is fetched again once the copy was finished.
    let table = File::options().write(true).open(copy.join("table")).expect("opened");
    table.write_all_at(&[0; 4096], 11 * MEBIBYTE).expect("written");
    assert_eq!(attempt(u64::MAX).await, Some(2 + 3));
    assert_equal_trees(volume.path(), &copy, 0);
}
