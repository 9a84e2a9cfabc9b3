//! Finds the settings of a bucket under which backups work today, and fail or cost money later.
//!
//! Many keys may not read a bucket's settings, and many servers have none. So a refusal is no error here, and the
//! objects themselves are asked too.

use std::fmt;

use rusty_s3::S3Action as _;

use super::request::{S3Request, header_text};
use super::xml::{element, elements};
use super::{RetryPolicy, S3Bucket};

/// The storage classes whose objects cannot be read until somebody has brought them back.
const COLD_CLASSES: [&str; 2] = ["GLACIER", "DEEP_ARCHIVE"];

/// What the user should know about a bucket. Its text says what to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BucketNotice {
    /// The credentials have a session token.
    ExpiringCredentials,
    /// A deleted object stays as an old version, and no known rule removes it.
    KeptVersions,
    /// Objects are in a cold storage class, or a rule moves them there.
    ColdStorage,
    /// A rule deletes objects by their age.
    ExpiringObjects,
}

impl fmt::Display for BucketNotice {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::ExpiringCredentials => {
                "backups and restores will fail once AWS_SESSION_TOKEN has expired: use a key that needs no token"
            }
            Self::KeptVersions => {
                "the bucket keeps versions, so removing old backups frees no room: give it a lifecycle rule that \
                 expires noncurrent versions, unless it has one"
            }
            Self::ColdStorage => {
                "the bucket moves backups to a cold storage class, where they can be neither checked nor restored: \
                 remove that lifecycle rule, and bring back what it has moved"
            }
            Self::ExpiringObjects => {
                "a lifecycle rule of the bucket deletes files by their age, though new backups of volumes need old \
                 files: let it expire only noncurrent versions"
            }
        })
    }
}

/// What a server has told about a folder. Whatever it has refused is empty.
#[derive(Default)]
struct FolderFacts {
    has_session_token: bool,
    /// The XML of this setting of the bucket.
    versioning: String,
    /// Likewise.
    lifecycle: String,
    /// Those of the first page of the list.
    storage_classes: Vec<String>,
    /// That of the first object.
    version_id: Option<String>,
}

impl S3Bucket {
    /// The notices about the objects whose keys begin with `prefix`.
    pub async fn notices(&self, prefix: &str) -> Vec<BucketNotice> {
        let bucket = self.with_retries(RetryPolicy::BRIEF);
        let (versioning, lifecycle, page) = tokio::join!(
            bucket.read_setting("versioning"),
            bucket.read_setting("lifecycle"),
            bucket.list_page(prefix, None)
        );
        let objects = page.map(|page| page.contents).unwrap_or_default();
        let version_id = match objects.first() {
            Some(object) => bucket.read_version_id(&object.key).await,
            None => None,
        };
        let facts = FolderFacts {
            has_session_token: self.credentials.token().is_some(),
            versioning,
            lifecycle,
            storage_classes: objects.into_iter().filter_map(|object| object.storage_class).collect(),
            version_id,
        };
        find_notices(&facts, prefix)
    }

    async fn read_setting(&self, name: &'static str) -> String {
        // The empty key gives the URL of the bucket.
        let mut action = self.address.get_object(Some(&self.credentials), "");
        action.query_mut().insert(name, "");
        self.exchange(S3Request::new(action)).await.map(|answer| answer.text).unwrap_or_default()
    }

    async fn read_version_id(&self, key: &str) -> Option<String> {
        let request = S3Request::new(self.address.head_object(Some(&self.credentials), key));
        header_text(&self.exchange(request).await.ok()?.headers, "x-amz-version-id").map(str::to_owned)
    }
}

fn find_notices(facts: &FolderFacts, prefix: &str) -> Vec<BucketNotice> {
    let mut rules = elements(&facts.lifecycle, "Rule");
    // Backups have no tags.
    rules.retain(|rule| element(rule, "Status") == Some("Enabled") && element(rule, "Key").is_none());
    let covers_all = |rule: &str| prefix.starts_with(element(rule, "Prefix").unwrap_or_default());
    rules.retain(|rule| {
        covers_all(rule) || element(rule, "Prefix").is_some_and(|own| own.starts_with(prefix))
    });
    let actions = |name| rules.iter().flat_map(move |rule| elements(rule, name));

    let has_versions = if facts.versioning.contains("<VersioningConfiguration") {
        element(&facts.versioning, "Status") == Some("Enabled")
    } else {
        facts.version_id.as_deref().is_some_and(|id| !["", "null"].contains(&id))
    };
    let frees_versions =
        rules.iter().any(|rule| covers_all(rule) && element(rule, "NoncurrentVersionExpiration").is_some());
    let is_cold = actions("Transition")
        .filter_map(|transition| element(transition, "StorageClass"))
        .chain(facts.storage_classes.iter().map(String::as_str))
        .any(|class| COLD_CLASSES.contains(&class));
    // Without an age, the rule removes only the markers of deleted objects.
    let deletes_by_age =
        actions("Expiration").any(|it| element(it, "Days").or(element(it, "Date")).is_some());
    [
        facts.has_session_token.then_some(BucketNotice::ExpiringCredentials),
        (has_versions && !frees_versions).then_some(BucketNotice::KeptVersions),
        is_cold.then_some(BucketNotice::ColdStorage),
        deletes_by_age.then_some(BucketNotice::ExpiringObjects),
    ]
    .into_iter()
    .flatten()
    .collect()
}

#[cfg(test)]
mod tests {
    use super::BucketNotice::{ColdStorage, ExpiringCredentials, ExpiringObjects, KeptVersions};
    use super::*;

    const ARCHIVE: &str = "<Transition><Days>9</Days><StorageClass>GLACIER</StorageClass></Transition>";
    const FREE: &str =
        "<NoncurrentVersionExpiration><NoncurrentDays>9</NoncurrentDays></NoncurrentVersionExpiration>";

    fn versioning(status: &str) -> String {
        format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>")
    }

    fn rule(prefix: &str, action: &str) -> String {
        format!("<Rule><Status>Enabled</Status><Filter><Prefix>{prefix}</Prefix></Filter>{action}</Rule>")
    }

    #[test]
    fn versions_count_unless_a_rule_frees_all_of_them() {
        for (status, lifecycle, expected) in [
            ("Enabled", String::new(), true),
            ("Suspended", String::new(), false),
            ("Enabled", rule("", FREE), false),
            ("Enabled", rule("other/", FREE), true),
            ("Enabled", rule("harbour/part/", FREE), true),
            ("Enabled", rule("", FREE).replace("Enabled", "Disabled"), true),
        ] {
            let facts = FolderFacts { versioning: versioning(status), lifecycle, ..FolderFacts::default() };
            let notices = find_notices(&facts, "harbour/");
            assert_eq!(notices, Vec::from_iter(expected.then_some(KeptVersions)), "{}", facts.lifecycle);
        }
    }

    #[test]
    fn only_rules_that_harm_the_folder_count() {
        for (lifecycle, expected) in [
            (rule("", ARCHIVE), Some(ColdStorage)),
            (rule("other/", "") + &rule("harbour/volumes/", ARCHIVE), Some(ColdStorage)),
            (rule("other/", ARCHIVE), None),
            (rule("", &ARCHIVE.replace("GLACIER", "GLACIER_IR")), None),
            (rule("", &ARCHIVE.replace("Transition", "NoncurrentVersionTransition")), None),
            (rule("", ARCHIVE).replace("<Prefix></Prefix>", "<Tag><Key>old</Key></Tag>"), None),
            (rule("har", "<Expiration><Days>30</Days></Expiration>"), Some(ExpiringObjects)),
            (
                rule(
                    "",
                    "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>",
                ),
                None,
            ),
        ] {
            let facts = FolderFacts { lifecycle, ..FolderFacts::default() };
            assert_eq!(find_notices(&facts, "harbour/"), Vec::from_iter(expected), "{}", facts.lifecycle);
        }
    }

    #[test]
    fn the_objects_tell_what_the_key_may_not_ask() {
        let facts = |id: &str, class: &str| FolderFacts {
            has_session_token: true,
            storage_classes: vec![class.to_owned()],
            version_id: Some(id.to_owned()),
            ..FolderFacts::default()
        };
        assert_eq!(find_notices(&facts("null", "STANDARD"), ""), [ExpiringCredentials]);
        assert_eq!(
            find_notices(&facts("3f", "DEEP_ARCHIVE"), ""),
            [ExpiringCredentials, KeptVersions, ColdStorage]
        );
    }
}
