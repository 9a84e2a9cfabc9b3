//! The backups at a target in the order in which they were made, and whose data each one has.

use jiff::{SignedDuration, Timestamp};
use xebec_volume_records::lineage::Generation;
use xebec_volume_records::volume_backup::LastBackup;

/// The clocks of two masters may differ by this much without either being called wrong.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_hours(1);

/// Whether a time can only come from a wrong clock, or `now` does.
#[must_use]
pub fn is_in_future(time: Timestamp, now: Timestamp) -> bool {
    time.duration_since(now) >= MAX_CLOCK_SKEW
}

/// One backup of one claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupEntry {
    /// That of its snapshot.
    pub id: String,
    /// Whose backup it is.
    pub name: ClaimName,
    /// When it began, by the clock of its master. All backups of one instant have the same.
    pub time: Timestamp,
    /// What it is good for.
    pub condition: BackupCondition,
    /// `None` for a backup of release 0.4.0.
    pub lineage: Option<BackupLineage>,
}

/// Any number of claims may have it, one after the other.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClaimName {
    /// The name of its namespace.
    pub namespace: String,
    /// An earlier namespace of that name may have been another tenant's.
    pub namespace_uid: String,
    /// Its own name.
    pub claim: String,
}

/// The best comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BackupCondition {
    /// It is that of one instant, or its claim has not asked for that.
    Sound,
    /// Its files have changed while it was made, so a database may not start from it.
    Inconsistent,
    /// The target lacks some of its data.
    Damaged,
}

/// Where a backup comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupLineage {
    /// The cluster that has made it.
    pub cluster_id: String,
    /// See [`xebec_volume_records::lineage`].
    pub origin_uid: String,
    /// That of the folder which it was made from.
    pub generation: Generation,
    /// Above that of each backup that the target had before.
    pub sequence: u64,
}

/// The data that a claim has now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClaimData {
    /// The claim.
    pub name: ClaimName,
    /// See [`xebec_volume_records::lineage`].
    pub origin_uid: String,
    /// The newest backup that its volume knows.
    pub last: Option<LastBackup>,
    /// When the volume was created.
    pub created_at: Timestamp,
}

impl ClaimData {
    /// Whether a backup is of this data.
    #[must_use]
    pub fn owns(&self, backup: &BackupEntry) -> bool {
        match &backup.lineage {
            // The undo of a namespace gives it a new UID.
            Some(lineage) => {
                lineage.origin_uid == self.origin_uid
                    && backup.name.namespace == self.name.namespace
                    && backup.name.claim == self.name.claim
            }
            // Only its time tells such a backup from those of other claims of the name.
            None => {
                let is_known = |last: &LastBackup| {
                    last.id == backup.id || (self.created_at..=last.time).contains(&backup.time)
                };
                backup.name == self.name && self.last.as_ref().is_some_and(is_known)
            }
        }
    }
}

/// What the backups of one data have in common, if one line of clusters has made them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum BackupSeries<'a> {
    /// Without a lineage, the name is all there is.
    Name(&'a ClaimName),
    Data {
        namespace: &'a str,
        claim: &'a str,
        origin_uid: &'a str,
        /// A rehearsal that was given the target writes data of the same origin, which is not this cluster's.
        other_cluster: Option<&'a str>,
    },
}

/// The backups at a target, as one cluster sees them.
#[derive(Clone, Debug)]
pub struct BackupListing {
    oldest_first: Vec<BackupEntry>,
    own_clusters: Vec<String>,
}

impl BackupListing {
    /// `own_clusters` are the IDs of the cluster and of those from whose backups it descends.
    #[must_use]
    pub fn new(mut backups: Vec<BackupEntry>, own_clusters: Vec<String>, now: Timestamp) -> Self {
        let numbered = backups.iter().filter_map(|it| Some((it.time, it.lineage.as_ref()?.sequence)));
        let mut numbered = Vec::from_iter(numbered);
        numbered.sort_unstable();
        backups.sort_by_cached_key(|backup| {
            let place = match &backup.lineage {
                Some(lineage) => Some(lineage.sequence),
                None if is_in_future(backup.time, now) => None,
                // A leader of release 0.4.0 can follow a newer one until the upgrade is finished.
                None => {
                    let earlier = &numbered[..numbered.partition_point(|(time, _)| *time <= backup.time)];
                    Some(earlier.last().map_or(0, |(_, sequence)| *sequence))
                }
            };
            (place, backup.time, backup.name.claim.clone())
        });
        Self { oldest_first: backups, own_clusters }
    }

    /// All of them.
    #[must_use]
    pub fn oldest_first(&self) -> &[BackupEntry] {
        &self.oldest_first
    }

    /// The highest [`BackupLineage::sequence`], or 0.
    #[must_use]
    pub fn last_sequence(&self) -> u64 {
        self.oldest_first.iter().filter_map(|it| Some(it.lineage.as_ref()?.sequence)).max().unwrap_or(0)
    }

    /// The backup with this whole ID.
    #[must_use]
    pub fn find(&self, id: &str) -> Option<&BackupEntry> {
        self.oldest_first.iter().find(|backup| backup.id == id)
    }

    /// The backups that the other claims of its pods got at the same instant.
    pub fn list_companions<'a>(&'a self, backup: &'a BackupEntry) -> impl Iterator<Item = &'a BackupEntry> {
        let sequence = |it: &BackupEntry| it.lineage.as_ref().map(|lineage| lineage.sequence);
        self.oldest_first.iter().filter(move |other| {
            other.id != backup.id
                && other.time == backup.time
                && other.name.namespace_uid == backup.name.namespace_uid
                && sequence(other) == sequence(backup)
        })
    }

    /// The cluster that has made a backup, unless that is this one or one of its ancestors.
    pub(crate) fn find_other_cluster<'a>(&self, backup: &'a BackupEntry) -> Option<&'a str> {
        let cluster_id = &backup.lineage.as_ref()?.cluster_id;
        (!self.own_clusters.contains(cluster_id)).then_some(cluster_id)
    }

    pub(crate) fn series_of<'a>(&self, backup: &'a BackupEntry) -> BackupSeries<'a> {
        match &backup.lineage {
            Some(lineage) => BackupSeries::Data {
                namespace: &backup.name.namespace,
                claim: &backup.name.claim,
                origin_uid: &lineage.origin_uid,
                other_cluster: self.find_other_cluster(backup),
            },
            None => BackupSeries::Name(&backup.name),
        }
    }
}
