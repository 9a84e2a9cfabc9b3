//! Jobs on a repository in a folder, with the worker on a thread. restic and rsync judge the results.

mod damage;
mod gateway;
mod opening;
mod pruning;
mod released_repository;
mod resumption;
mod shapes;

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use aes256ctr_poly1305aes::aead::Aead as _;
use aes256ctr_poly1305aes::{Aes256CtrPoly1305Aes, Key, Nonce};
use anyhow::{Result, ensure};
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use ring::digest::{SHA256, digest};
use rustic_core::jiff::Timestamp;
use rustic_core::repofile::{KeyFile, MasterKey};
use tempfile::TempDir;
use xebec_cluster_backup::BackupLocation;
use xebec_file_tree::TreeReceiver;
use xebec_node_rpc::v1::storage_call::Action;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{
    BackupSource, BackupTask, CheckTask, DescribeTask, JobResult, JobStep, OpenTask, PruneTask, PublishTask,
    RepositoryFileKind, RepositoryKey, RestoreTask, StepOutcome, StorageCall, WorkerJob,
};
use xebec_rpc::v1::VolumeBackup;
use xebec_tests::child_process::expect_success;
use xebec_tests::random_tree::{assert_equal_trees, change_many};
use xebec_tests::skips::root_or_skip;
use xebec_tests::waiting::eventually;

use crate::{JobEvent, NodeJob, RepositoryStorage, RunningJob, StorageAccess, WorkerChannel};

const PASSPHRASE: &str = "three masts";

type WorkerThread = JoinHandle<Result<()>>;

struct TestRepository {
    folder: TempDir,
    key: RepositoryKey,
}

fn new_folder() -> TempDir {
    tempfile::tempdir_in("/dev/shm").expect("a folder")
}

fn leading(is_leader: bool) -> StorageAccess {
    StorageAccess::Lead(Arc::new(move || {
        Box::pin(async move {
            ensure!(is_leader, "deposed");
            Ok(())
        })
    }))
}

fn spawn_worker(job: WorkerJob) -> WorkerChannel {
    spawn_worker_thread(job).0
}

fn spawn_worker_thread(job: WorkerJob) -> (WorkerChannel, WorkerThread) {
    let (near, far) = UnixStream::pair().expect("a pair of sockets");
    let input = far.try_clone().expect("cloned");
    let thread = thread::spawn(move || crate::worker::serve(input, far, || ()));
    near.set_nonblocking(true).expect("set");
    let (output, input) = tokio::net::UnixStream::from_std(near).expect("registered").into_split();
    (WorkerChannel::over_pipes(job, input, output), thread)
}

impl TestRepository {
    async fn create() -> Self {
        let mut repository = Self { folder: new_folder(), key: RepositoryKey::default() };
        repository.key = repository.open(PASSPHRASE).await.expect("created");
        repository
    }

    async fn create_quickly() -> Self {
        let mut repository = Self { folder: new_folder(), key: RepositoryKey::default() };
        repository.add_cheap_key(&MasterKey::new(), PASSPHRASE);
        repository.key = repository.open(PASSPHRASE).await.expect("created");
        repository
    }

    /// A real key takes a second to open, each time.
    fn add_cheap_key(&self, master_key: &MasterKey, passphrase: &str) {
        let mut file = KeyFile {
            hostname: None,
            username: None,
            created: None,
            kdf: "scrypt".to_owned(),
            n: 128,
            r: 1,
            p: 1,
            data: Vec::new(),
            salt: vec![0; 64],
        };
        let (encrypt, k, r) = file.kdf_key(&passphrase).expect("derived").to_keys();
        let derived = <[u8; 64]>::try_from([encrypt, k, r].concat()).expect("a key");
        let json = serde_json::to_vec(master_key).expect("written");
        let nonce = [1_u8; 16];
        let sealed = Aes256CtrPoly1305Aes::new(&Key::from(derived)).encrypt(&Nonce::from(nonce), &json[..]);
        file.data = [nonce.to_vec(), sealed.expect("encrypted")].concat();
        let content = serde_json::to_vec(&file).expect("written");
        fs::create_dir_all(self.path("keys")).expect("created");
        fs::write(self.path("keys").join(hex::encode(digest(&SHA256, &content))), content).expect("written");
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn files(&self, folder: &str) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.path(folder)).into_iter().flatten();
        let mut files = Vec::from_iter(entries.map(|entry| entry.expect("read").path()));
        files.sort();
        files
    }

    async fn assert_restores(&self, backup: &VolumeBackup, expected: &Path) {
        let (_scratch, restored) = self.restore(backup).await.expect("restored");
        assert_equal_trees(expected, &restored, 0);
    }

    async fn open(&self, passphrase: &str) -> Result<RepositoryKey> {
        let task = Task::Open(OpenTask { passphrase: passphrase.to_owned() });
        Ok(self.run(task, StorageAccess::Open).await?.key.unwrap_or_default())
    }

    fn storage(&self, access: StorageAccess) -> RepositoryStorage {
        RepositoryStorage { root: BackupLocation::Local(self.folder.path().to_owned()), access }
    }

    fn start(&self, task: Task, access: StorageAccess, scratch: &Path) -> RunningJob {
        RunningJob::new(self.start_worker(task, scratch), self.storage(access))
    }

    fn start_worker(&self, task: Task, scratch: &Path) -> WorkerChannel {
        self.start_worker_with_threads(task, scratch).0
    }

    fn start_worker_with_threads(&self, task: Task, scratch: &Path) -> (WorkerChannel, Vec<WorkerThread>) {
        let Ok(NodeJob { on_node, gateway }) = NodeJob::new(self.key.clone(), task.clone()) else {
            let job = WorkerJob { key: Some(self.key.clone()), task: Some(task), ..WorkerJob::default() };
            return (spawn_worker(job), Vec::new());
        };
        let (node, thread) =
            spawn_worker_thread(WorkerJob { scratch: scratch.display().to_string(), ..on_node });
        (NodeJob::connect(node, spawn_worker(gateway)), vec![thread])
    }

    async fn run(&self, task: Task, access: StorageAccess) -> Result<JobResult> {
        self.start(task, access, Path::new("")).finish().await
    }

    /// `take_step` stands for the agent and the pods. It returns the step's failure.
    async fn back_up(
        &self,
        volume: &Path,
        parent: Option<&VolumeBackup>,
        take_step: impl FnMut(JobStep) -> &'static str,
    ) -> Result<VolumeBackup> {
        self.publish(self.upload(volume, parent, 1, take_step).await?).await
    }

    async fn publish(&self, backups: Vec<VolumeBackup>) -> Result<VolumeBackup> {
        Ok(self.run(Task::Publish(PublishTask { backups }), leading(true)).await?.backups.remove(0))
    }

    async fn upload(
        &self,
        volume: &Path,
        parent: Option<&VolumeBackup>,
        pause_limit_millis: u32,
        mut take_step: impl FnMut(JobStep) -> &'static str,
    ) -> Result<Vec<VolumeBackup>> {
        let backup = VolumeBackup {
            namespace: "shop".to_owned(),
            claim: "data".to_owned(),
            time: Timestamp::now().to_string(),
            ..VolumeBackup::default()
        };
        let source = BackupSource {
            volume: String::new(),
            folder: volume.display().to_string(),
            parent_id: parent.map(|parent| parent.id.clone()).unwrap_or_default(),
            backup: Some(backup),
        };
        let task = Task::BackUp(BackupTask { sources: vec![source], pause_limit_millis });
        let scratch = new_folder();
        let mut job = self.start(task, StorageAccess::Append, scratch.path());
        loop {
            match job.next_event().await? {
                JobEvent::Progress(_) => {}
                JobEvent::Step(step) => {
                    job.finish_step(StepOutcome { failure: take_step(step).to_owned() }).await
                }
                JobEvent::Done(result) => return Ok(result.backups),
            }
        }
    }

    async fn restore(&self, backup: &VolumeBackup) -> Result<(TempDir, PathBuf)> {
        let scratch = new_folder();
        let task = Task::Restore(RestoreTask { backup: Some(backup.clone()), ..RestoreTask::default() });
        self.start(task, StorageAccess::Read, scratch.path()).finish().await?;
        let root = TreeReceiver::root_in(scratch.path());
        Ok((scratch, root))
    }

    async fn prune(&self, expired: &[&VolumeBackup], access: StorageAccess) -> Result<()> {
        self.prune_with_grace(expired, 0, access).await
    }

    async fn prune_with_grace(
        &self,
        expired: &[&VolumeBackup],
        grace_seconds: u32,
        access: StorageAccess,
    ) -> Result<()> {
        let expired_ids = expired.iter().map(|backup| backup.id.clone()).collect();
        self.run(Task::Prune(PruneTask { expired_ids, grace_seconds }), access).await.map(drop)
    }

    /// With one part it reads all data, and with 0 none.
    async fn check(&self, parts: u32) -> Result<JobResult> {
        self.run(Task::Check(CheckTask { parts, checked_part: 0 }), leading(true)).await
    }

    fn restic(&self, args: &[&str]) -> String {
        let mut restic = Command::new("restic");
        restic.args(["--no-cache", "--no-lock", "--repo"]).arg(self.folder.path());
        expect_success(restic.args(args).env("RESTIC_PASSWORD", PASSPHRASE))
    }

    /// The largest first.
    fn packs(&self) -> Vec<PathBuf> {
        let list =
            |folder: PathBuf| fs::read_dir(folder).expect("listed").map(|entry| entry.expect("read").path());
        let mut packs = Vec::from_iter(self.files("data").into_iter().flat_map(list));
        packs.sort_by_key(|pack| std::cmp::Reverse(pack.metadata().expect("a file").len()));
        packs
    }
}

fn write_noise(path: &Path, seed: u64, bytes: usize) {
    let mut noise = vec![0; bytes];
    rand::Rng::fill_bytes(&mut StdRng::seed_from_u64(seed), &mut noise);
    fs::write(path, noise).expect("written");
}

#[tokio::test]
async fn a_backup_has_the_tree_as_it_was_in_the_pause() {
    if !root_or_skip("files of other users") {
        return;
    }
    let repository = TestRepository::create_quickly().await;
    let volume = new_folder();
    let mut parent = None;
    for seed in 0..4 {
        let mut rng = StdRng::seed_from_u64(seed);
        let expected = new_folder();
        change_many(volume.path(), &mut rng, 60);
        let write_on = |step| {
            change_many(volume.path(), &mut rng, 15);
            if step == JobStep::PausePods {
                expect_success(Command::new("cp").arg("-aT").arg(volume.path()).arg(expected.path()));
            }
            ""
        };
        let backup = repository.back_up(volume.path(), parent.as_ref(), write_on).await.expect("backed up");
        assert_eq!(backup.inconsistency, "");
        let (_scratch, restored) = repository.restore(&backup).await.expect("restored");
        assert_equal_trees(expected.path(), &restored, seed);
        let by_restic = new_folder();
        repository.restic(&["restore", &backup.id, "--target", &by_restic.path().display().to_string()]);
        assert_equal_trees(expected.path(), &by_restic.path().join("shop/data"), seed);
        parent = Some(backup);
    }
    repository.restic(&["check", "--read-data"]);
}

#[tokio::test]
async fn a_volume_at_rest_is_not_paused_and_a_write_through_mmap_counts() {
    const WRITER: &str = "import mmap, sys
file = open(sys.argv[1], 'r+b'); memory = mmap.mmap(file.fileno(), 0)
for line in sys.stdin: memory[:1] = line[:1].encode(); print(flush=True)";
    let repository = TestRepository::create_quickly().await;
    // On a disk, where a file's time can be trusted.
    let volume = tempfile::tempdir_in("/var/tmp").expect("a folder");
    fs::create_dir_all(volume.path().join("old/deep")).expect("created");
    write_noise(&volume.path().join("old/deep/noise"), 1, 1 << 20);
    let mapped = volume.path().join("mapped");
    File::create(&mapped).and_then(|file| file.set_len(3 << 20)).expect("created");
    let mut writer = Command::new("python3");
    writer.args(["-c", WRITER]).arg(&mapped).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut writer = writer.spawn().expect("python3 is installed");
    let mut answers = BufReader::new(writer.stdout.take().expect("piped")).lines();
    let mut input = writer.stdin.take().expect("piped");
    let mut write = move |letter: char| {
        writeln!(input, "{letter}").expect("sent");
        answers.next().expect("an answer").expect("read");
    };
    write('a');
    eventually("the files to settle", Duration::from_secs(10), || {
        ensure!(Timestamp::now().as_second() > mapped.metadata()?.ctime() + 2);
        Ok(())
    });
    let mut steps = Vec::new();
    let note = |step| {
        steps.push(step);
        ""
    };
    let first = repository.back_up(volume.path(), None, note).await.expect("backed up");
    assert_eq!(steps, [JobStep::RunPreHooks, JobStep::RunPostHooks]);

    let write_on = |step| {
        match step {
            JobStep::RunPreHooks => write('b'),
            JobStep::PausePods => write('c'),
            _ => write('d'),
        }
        ""
    };
    let second = repository.back_up(volume.path(), Some(&first), write_on).await.expect("backed up");
    assert!(second.added_bytes < 100_000, "{second:?}");
    for (backup, letter) in [(first, b'a'), (second, b'c')] {
        let (_scratch, restored) = repository.restore(&backup).await.expect("restored");
        assert_eq!(fs::read(restored.join("mapped")).expect("read")[0], letter);
        assert!(restored.join("mapped").metadata().expect("a file").blocks() <= 8, "holes stay holes");
        assert_equal_trees(&volume.path().join("old"), &restored.join("old"), 0);
    }
    drop(write);
    writer.wait().expect("it ends with its input");
}

#[tokio::test]
async fn a_backup_says_what_has_failed_and_pruning_keeps_the_others_whole() {
    let repository = TestRepository::create_quickly().await;
    assert!(
        repository.open("wrong").await.is_err_and(|error| error.to_string().contains("another passphrase"))
    );
    let volume = new_folder();
    write_noise(&volume.path().join("table"), 1, 300_000);
    // The file has the bytes of the folder's list.
    fs::create_dir(volume.path().join("empty")).expect("created");
    fs::write(volume.path().join("twin"), "{\"nodes\":[]}\n").expect("written");
    let overrun = |step| if step == JobStep::ResumePods { "too long" } else { "" };
    let first = repository.back_up(volume.path(), None, overrun).await.expect("backed up");
    write_noise(&volume.path().join("table"), 2, 200_000);
    let second = repository.back_up(volume.path(), Some(&first), |_| "").await.expect("backed up");
    let ids = vec![first.id.clone(), second.id.clone()];
    let described =
        repository.run(Task::Describe(DescribeTask { ids }), StorageAccess::Read).await.expect("read");
    assert_eq!(described.backups, [first.clone(), second.clone()]);
    assert_eq!([&first.inconsistency, &second.inconsistency], ["too long", ""]);

    let error = repository.prune(&[&first], leading(false)).await.expect_err("it is fenced");
    assert!(format!("{error:#}").ends_with("deposed"), "{error:#}");
    repository.restore(&first).await.expect("it is still there");
    let largest = repository.packs().remove(0);
    repository.prune_with_grace(&[&first], 3600, leading(true)).await.expect("pruned");
    assert!(largest.exists(), "the first pruning only takes it out of the index");
    repository.restic(&["check", "--read-data"]);
    let started_at = Instant::now();
    while largest.exists() {
        assert!(started_at.elapsed() < Duration::from_secs(30), "its grace of a second is over");
        repository.prune_with_grace(&[], 1, leading(true)).await.expect("pruned");
    }
    let blobs = repository.restic(&["list", "blobs"]);
    let ids = HashSet::<&str>::from_iter(blobs.lines().filter_map(|line| line.split(' ').nth(1)));
    assert_eq!(ids.len(), blobs.lines().count(), "no tree has the ID of a chunk: {blobs}");
    let (_scratch, restored) = repository.restore(&second).await.expect("restored");
    assert_equal_trees(volume.path(), &restored, 0);

    File::create(volume.path().join("hollow")).and_then(|file| file.set_len(1 << 50)).expect("created");
    let error = repository.back_up(volume.path(), None, |_| "").await.expect_err("it is refused");
    assert!(error.to_string().contains("more than 1 TiB of holes"), "{error:#}");
}

#[tokio::test]
async fn the_gateway_of_a_backup_only_adds_packs_and_indexes() {
    use RepositoryFileKind::{Config, Key, Pack, Snapshot};
    const ABC: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
    let repository = TestRepository { folder: new_folder(), key: RepositoryKey::default() };
    let storage = repository.storage(StorageAccess::Append);
    for (kind, id, action, is_allowed) in [
        (Pack, ABC, Action::Write("abc".into()), true),
        (Pack, ABC, Action::Remove(true), false),
        (Pack, "../config", Action::Read(Default::default()), false),
        (Snapshot, ABC, Action::Write("abc".into()), false),
        (Config, ABC, Action::Write("abc".into()), false),
        (Key, ABC, Action::List(true), false),
    ] {
        let call = StorageCall {
            kind: kind.into(),
            id: id.to_owned(),
            action: Some(action),
            ..StorageCall::default()
        };
        assert_eq!(storage.answer(call.clone()).await.is_ok(), is_allowed, "{call:?}");
    }
}

#[tokio::test]
async fn the_packs_of_an_interrupted_backup_are_no_damage() {
    let repository = TestRepository::create().await;
    let volume = new_folder();
    write_noise(&volume.path().join("table"), 1, 300_000);
    let lost = repository.back_up(volume.path(), None, |_| "").await.expect("backed up");
    let lost_packs = repository.packs();
    fs::remove_file(repository.folder.path().join("snapshots").join(lost.id)).expect("removed");
    fs::remove_dir_all(repository.folder.path().join("index")).expect("removed");
    for seed in [2, 3, 4] {
        write_noise(&volume.path().join("table"), seed, 1000);
        let backup = repository.back_up(volume.path(), None, |_| "").await.expect("backed up");
        repository.prune_with_grace(&[&backup], 3600, leading(true)).await.expect("pruned");
    }
    repository.restic(&["check", "--read-data"]);
    assert!(lost_packs.iter().all(|pack| pack.exists()));
    repository.prune(&[], leading(true)).await.expect("pruned");
    assert!(!lost_packs.iter().any(|pack| pack.exists()));
}
