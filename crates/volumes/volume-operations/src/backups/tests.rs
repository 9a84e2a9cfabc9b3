//! The masters' records of backups are read whole from the objects that release 0.4.0 has saved.
//!
//! A master of that release's binary wrote the file in `tests/target-0.4.0/` by its schedule, after one pruning of the
//! sample repository of `xebec-volume-backup`. A sample is never edited: if the test fails, mend the reader.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use jiff::Timestamp;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use xebec_backup_rules::retention::BackupRetention;
use xebec_backup_rules::target_writer::TargetRole;
use xebec_cluster_backup::file_names::{file_name, list_times};
use xebec_cluster_backup::{BackupFile, BackupLocation};

use super::settings::{BackupKeys, BackupSettings, SEALED_NAME};
use super::upkeep_record::UpkeepRecord;

const TARGET: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/backups/tests/target-0.4.0");
const PASSPHRASE: &str = "for test data only";
const MASTER_KEY: &str = concat!(
    r#"{"mac":{"k":"Hppum+YlRYBTRUFQaL4Cig==","r":"TzsWWlmX3mAjZU5ACco3ng=="},"#,
    r#""encrypt":"jhBRrSBWO65WLuyUT4Ko9iv/pH28FitdDORgpA68JRs="}"#,
);

fn time(of_day: &str) -> Timestamp {
    format!("2027-01-09T{of_day}Z").parse().expect("a time")
}

#[tokio::test]
async fn released_objects_have_the_settings_the_keys_and_the_upkeep() {
    let target = BackupLocation::Local(TARGET.into());
    let saved_at = time("21:00:05");
    assert_eq!(list_times(&target).await.expect("listed"), [saved_at]);
    let file = target.join(&file_name(saved_at)).open().await.expect("opened");
    let archive =
        BackupFile::verify(file).expect("it is whole").decrypt(PASSPHRASE.as_bytes()).expect("decrypted");

    let settings = BackupSettings::load(&archive.state).expect("they are stored");
    let expected = BackupSettings {
        target: "/run/small/".to_owned(),
        is_enabled: true,
        schedule: "@every 10s".to_owned(),
        retention: BackupRetention { last: 2, daily: 5, weekly: 3, monthly: 1 },
        repository_id: "94cdd0c99ac64a4c7cfef393db8c3a495c00c02d37f304b56d2c8e5780b25e9a".to_owned(),
        since: time("20:59:25.305961844"),
        sealed_keys: settings.sealed_keys.clone(),
        role: TargetRole::Writer,
        ancestors: Vec::new(),
        read_back_days: 30,
    };
    assert_eq!(settings, expected);

    let mut sealed = BASE64_STANDARD.decode(&settings.sealed_keys).expect("decoded");
    let (nonce, encrypted) = sealed.split_first_chunk_mut().expect("it begins with its nonce");
    let key = LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &archive.sealing_key).expect("a key"));
    let json = key.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(SEALED_NAME), encrypted);
    let BackupKeys { passphrase, master_key, variables } =
        serde_json::from_slice(json.expect("unsealed")).expect("read");
    assert_eq!(
        (passphrase.as_str(), master_key.as_str(), variables),
        (PASSPHRASE, MASTER_KEY, BTreeMap::new())
    );

    let expected = UpkeepRecord {
        objects_saved_at: Some(time("20:59:55.000739867")),
        pruned_at: Some(time("20:59:44.582035045")),
        prune_requests: 1,
        served_prune_requests: 1,
        checks: 1,
        ..UpkeepRecord::default()
    };
    assert_eq!(UpkeepRecord::load(&archive.state), expected);
}
