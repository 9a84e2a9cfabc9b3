//! A target gets one key, and is taken only if a restore could read it.

use std::fs;
use std::process::Command;

use futures::StreamExt as _;
use rustic_core::repofile::MasterKey;
use xebec_node_rpc::v1::from_worker::Message;
use xebec_node_rpc::v1::storage_call::Action;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{CheckTask, OpenTask, PruneTask, RepositoryFileKind, StorageCall};
use xebec_tests::child_process::expect_success;

use super::damage::{BackedUpVolume, lose};
use super::{PASSPHRASE, TestRepository, leading, new_folder, write_noise};
use crate::{RunningJob, StorageAccess};

impl TestRepository {
    async fn assert_refused(&self, passphrase: &str, cause: &str) {
        let keys = self.files("keys");
        let error = self.open(passphrase).await.expect_err("it is refused");
        assert!(error.to_string().contains(cause), "{error:#}");
        assert_eq!(self.files("keys"), keys);
    }
}

#[tokio::test]
async fn the_remains_of_a_repository_get_no_second_key() {
    let repository = TestRepository::create_quickly().await;
    BackedUpVolume::new(&repository, &[1]).await;
    fs::write(repository.path("config"), "rot").expect("written");
    repository.assert_refused(PASSPHRASE, "config of the repository at the target is damaged").await;
    fs::rename(repository.path("keys"), repository.path("away")).expect("renamed");
    repository.assert_refused(PASSPHRASE, "has lost its key").await;
    lose(&repository.path("config"));
    repository.assert_refused(PASSPHRASE, "but not its file config").await;
    fs::rename(repository.path("away"), repository.path("keys")).expect("renamed");
    for folder in ["snapshots", "index", "data"] {
        repository.assert_refused(PASSPHRASE, &format!("the folder {folder} of a repository")).await;
        fs::remove_dir_all(repository.path(folder)).expect("removed");
    }
    repository.assert_refused("other words", "remove its folder keys").await;

    let keys = repository.files("keys");
    let finished = repository.open(PASSPHRASE).await.expect("it is finished");
    assert_eq!((finished.master_key, repository.files("keys")), (repository.key.master_key.clone(), keys));
    repository.restic(&["check"]);
}

#[tokio::test]
async fn a_passphrase_that_was_stored_with_a_byte_order_mark_opens_without_it() {
    let repository = TestRepository::create_quickly().await;
    lose(&repository.files("keys")[0]);
    let master_key = serde_json::from_str(&repository.key.master_key).expect("a key");
    repository.add_cheap_key(&master_key, &format!("\u{feff}{PASSPHRASE}"));
    assert_eq!(repository.open(PASSPHRASE).await.expect("opened"), repository.key);
    repository.restic(&["check"]);
}

#[tokio::test]
async fn the_key_of_an_earlier_creation_is_passed_over() {
    let repository = TestRepository::create_quickly().await;
    for _ in 0..8 {
        repository.add_cheap_key(&MasterKey::new(), PASSPHRASE);
    }
    assert_eq!(repository.open(PASSPHRASE).await.expect("opened"), repository.key);
    assert_eq!(repository.open(&format!("\u{feff}{PASSPHRASE}")).await.expect("opened"), repository.key);
    lose(&repository.path("config"));
    repository.assert_refused(PASSPHRASE, "remove its folder keys").await;
}

#[tokio::test]
async fn a_target_that_answers_ranges_wrongly_is_refused_and_loses_nothing() {
    let repository = TestRepository::create_quickly().await;
    let volume = new_folder();
    write_noise(&volume.path().join("table"), 1, 1_400_000);
    BackedUpVolume::from_folder(&repository, volume).await;
    let before = new_folder();
    expect_success(Command::new("cp").arg("-aT").arg(repository.folder.path()).arg(before.path()));
    let open = Task::Open(OpenTask { passphrase: PASSPHRASE.to_owned() });
    let check = |parts| Task::Check(CheckTask { parts, checked_part: 0 });
    for (task, access, wrong_kind) in [
        (open, StorageAccess::Open, RepositoryFileKind::Config),
        (check(0), leading(true), RepositoryFileKind::Config),
        (check(1), leading(true), RepositoryFileKind::Pack),
        (Task::Prune(PruneTask::default()), leading(true), RepositoryFileKind::Config),
    ] {
        let mut worker = repository.start_worker(task, "".as_ref());
        let from_start = worker.messages.map(move |mut message| {
            if let Ok(message) = &mut message
                && let Some(Message::Call(StorageCall { kind, action: Some(Action::Read(range)), .. })) =
                    &mut message.message
                && *kind == i32::from(wrong_kind)
            {
                range.offset = 0;
            }
            message
        });
        worker.messages = from_start.boxed();
        let error =
            RunningJob::new(worker, repository.storage(access)).finish().await.expect_err("it is refused");
        assert!(error.to_string().contains("the wrong bytes for a part of a file"), "{error:#}");
    }
    expect_success(Command::new("diff").arg("-r").arg(repository.folder.path()).arg(before.path()));
}
