//! A part of the release check: backups in the buckets of real servers, over connections that break.
//!
//! The servers have fixed ports and must not reach other hosts, so run it with `cargo xtask test cluster-backup/buckets`.

mod cutting_relay;
mod servers;

use std::io::Read as _;
use std::path::Path;

use bytes::Bytes;
use futures::stream;
use ring::rand::{SecureRandom as _, SystemRandom};
use xebec_cluster_backup::s3::BucketNotice;
use xebec_cluster_backup::{BackupFile, BackupLocation, UnfinishedBackup};
use xebec_rpc::v1::backup_response::{Part, Summary};

use self::cutting_relay::CuttingRelay;
use self::servers::{BUCKET, KEY, RealServer, SECRET, ServerProgram};

const PASSPHRASE: &[u8] = b"three masts";
/// Three parts of an upload.
const BACKUP_BYTES: usize = 20 << 20;

#[tokio::test]
async fn minio_keeps_backups() {
    let Some(server) = RealServer::start(ServerProgram::Minio) else { return };
    check_server(&server).await;
    check_versions(&server).await;
    let rule = "<Rule><Status>Enabled</Status><Filter><Prefix></Prefix></Filter><Expiration><Days>9</Days></Expiration>\
        <NoncurrentVersionExpiration><NoncurrentDays>9</NoncurrentDays></NoncurrentVersionExpiration></Rule>";
    server.configure("lifecycle", &format!("<LifecycleConfiguration>{rule}</LifecycleConfiguration>"));
    assert_eq!(locate(server.port, BUCKET, &[]).notices().await, [BucketNotice::ExpiringObjects]);

    let stale = locate(server.port, BUCKET, &[("AWS_SESSION_TOKEN", "stale")]);
    let error = stale.list("", 0).await.err().expect("refused").to_string();
    assert!(error.contains("AWS_SESSION_TOKEN has expired"), "{error}");

    let endpoint = format!("http://localhost:{}", server.port);
    let settings = [("AWS_S3_ADDRESSING_STYLE", "virtual"), ("AWS_ENDPOINT_URL", &endpoint)];
    servers::add_host_name(&format!("{BUCKET}.localhost"));
    check_files(&locate(server.port, BUCKET, &settings)).await;
}

#[tokio::test]
async fn seaweedfs_keeps_backups() {
    let Some(server) = RealServer::start(ServerProgram::SeaweedFs) else { return };
    check_server(&server).await;
    check_versions(&server).await;
}

#[tokio::test]
async fn rclone_keeps_backups() {
    let Some(server) = RealServer::start(ServerProgram::Rclone) else { return };
    check_server(&server).await;
}

fn locate(port: u16, bucket: &str, settings: &[(&str, &str)]) -> BackupLocation {
    let endpoint = format!("http://127.0.0.1:{port}");
    let usual =
        [("AWS_ENDPOINT_URL", &*endpoint), ("AWS_ACCESS_KEY_ID", KEY), ("AWS_SECRET_ACCESS_KEY", SECRET)];
    let variable =
        |name: &str| Some(settings.iter().chain(&usual).find(|(known, _)| *known == name)?.1.to_owned());
    BackupLocation::parse(Path::new(&format!("s3://{bucket}/harbour/")), variable).expect("valid")
}

async fn check_server(server: &RealServer) {
    let folder = locate(server.port, BUCKET, &[]);
    check_files(&folder).await;
    check_long_list(&folder.join("many/")).await;
    check_broken_connections(server).await;
    assert_eq!(folder.notices().await, []);
    for (wrong, cure) in [
        (locate(server.port, "keel", &[]), "create the bucket"),
        (locate(server.port, BUCKET, &[("AWS_SECRET_ACCESS_KEY", "wrong")]), "AWS_SECRET_ACCESS_KEY"),
        (locate(server.port, BUCKET, &[("AWS_ACCESS_KEY_ID", "wrong")]), "AWS_ACCESS_KEY_ID"),
    ] {
        let error = wrong.join("file").read(0..1).await.expect_err(cure).to_string();
        assert!(error.contains(cure), "{error}");
    }
}

/// A bucket does what a folder does.
async fn check_files(remote: &BackupLocation) {
    let disk = tempfile::tempdir().expect("a folder");
    let mut results = Vec::new();
    for folder in [remote.join("files/"), BackupLocation::Local(disk.path().to_owned())] {
        let mut reads = Vec::new();
        for content in ["0123456789", ""] {
            let file = folder.join(&format!("a b/{}", content.len()));
            file.write(content.into()).await.expect("written");
            for range in [0..1, 0..99, 2..5, 4..4, 8..40, 10..40] {
                reads.push(file.read(range).await.expect("read"));
            }
            let listed = folder.list("", 1).await.expect("listed");
            reads.extend(listed.iter().map(|file| Some(format!("{} {}", file.name, file.size_bytes).into())));
            for _ in 0..2 {
                file.remove().await.expect("removed");
            }
            reads.push(file.read(0..1).await.expect("read"));
        }
        results.push(reads);
    }
    assert_eq!(results[0], results[1]);
}

/// A page has 1,000 names.
async fn check_long_list(folder: &BackupLocation) {
    let names = Vec::from_iter((0..1010).map(|number| format!("{:02}/{number:04}", number / 100)));
    for name in &names {
        folder.join(name).write("x".into()).await.expect("written");
    }
    let mut listed =
        Vec::from_iter(folder.list("", 1).await.expect("listed").into_iter().map(|file| file.name));
    listed.sort();
    assert!(listed == names, "{} names", listed.len());
}

async fn check_broken_connections(server: &RealServer) {
    let relay = CuttingRelay::start(server.port).await;
    let file = locate(relay.port, BUCKET, &[]).join("large.backup");
    let mut content = vec![0; BACKUP_BYTES];
    SystemRandom::new().fill(&mut content).expect("random bytes");
    let parts = [Part::Data(content.clone().into()), Part::Summary(Summary::default())].map(Ok);
    let mut backup = UnfinishedBackup::begin(&file).await.expect("begun");
    backup.complete(PASSPHRASE, stream::iter(parts)).await.expect("uploaded");
    assert!(relay.take_cut_count() > 0);

    let mut copy = file.open().await.expect("downloaded");
    assert!(relay.take_cut_count() > 1);
    let mut stored = Vec::new();
    copy.read_to_end(&mut stored).expect("read");
    let mut verified = BackupFile::verify(std::io::Cursor::new(&stored)).expect("intact");
    let chunks = verified.decrypt_chunks(PASSPHRASE).expect("opened").map(|chunk| chunk.expect("authentic"));
    assert!(Vec::from_iter(chunks).concat() == content);

    // A restore of a volume reads its packs like this.
    for start in (0..BACKUP_BYTES).step_by(1_000_003) {
        let end = (start + 900_000).min(stored.len());
        let read = file.read(start as u64..end as u64).await.expect("read");
        assert!(read == Some(Bytes::copy_from_slice(&stored[start..end])), "from {start}");
    }
    assert!(relay.take_cut_count() > 1);
}

async fn check_versions(server: &RealServer) {
    server.configure(
        "versioning",
        "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    );
    assert_eq!(locate(server.port, BUCKET, &[]).notices().await, [BucketNotice::KeptVersions]);
}
