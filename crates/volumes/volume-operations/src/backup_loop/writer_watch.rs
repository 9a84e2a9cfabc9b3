//! Renews the mark of the target's writer, or watches that of another cluster. See [`xebec_backup_rules::target_writer`].

use std::convert::Infallible;
use std::time::Duration;

use anyhow::Result;
use tokio::time::{Instant, sleep_until, timeout};
use xebec_backup_rules::target_writer::{RENEWAL_INTERVAL, TargetRole, WriterFacts};

use super::JobContext;
use crate::backups::settings::BackupSettings;
use crate::backups::survey::{BoundClaim, is_any_backup_requested};
use crate::backups::target::BackupTarget;
use crate::backups::upkeep_record::UpkeepRecord;
use crate::backups::writer_mark::WriterMark;

/// How often an heir looks, for whose decision a user may be waiting.
const HEIR_INTERVAL: Duration = Duration::from_secs(5);

/// What this leader has last read.
struct SeenMark {
    repository_id: String,
    mark: Option<WriterMark>,
    since: Instant,
    is_renewal: bool,
}

impl JobContext {
    pub(super) async fn watch_writer(self) -> Infallible {
        let mut seen = None;
        loop {
            let started_at = Instant::now();
            let settings = BackupSettings::load(&self.master.state());
            let settings = settings.filter(|it| it.is_enabled && it.role != TargetRole::Reader);
            if let Some(settings) = &settings {
                // A backup that fails for the same cause tells the user.
                let outcome =
                    timeout(RENEWAL_INTERVAL, Box::pin(self.settle_role(settings, &mut seen))).await;
                if let Err(error) = outcome.unwrap_or_else(|elapsed| Err(elapsed.into())) {
                    tracing::debug!("failed to read or renew the mark of the target's writer: {error:#}");
                }
            }
            let is_heir = settings.is_some_and(|settings| settings.role == TargetRole::Heir);
            sleep_until(started_at + if is_heir { HEIR_INTERVAL } else { RENEWAL_INTERVAL }).await;
        }
    }

    async fn settle_role(&self, settings: &BackupSettings, seen: &mut Option<SeenMark>) -> Result<()> {
        let target = BackupTarget::load(&self.master)?;
        let mark = WriterMark::read(&target.folder).await?;
        let owner = WriterMark::find_owner(mark.as_ref(), &self.master.cluster_id);
        let seen = match seen.take().filter(|earlier| earlier.repository_id == settings.repository_id) {
            Some(earlier) if earlier.mark == mark => seen.insert(earlier),
            earlier => seen.insert(SeenMark {
                repository_id: settings.repository_id.clone(),
                mark,
                since: Instant::now(),
                is_renewal: earlier.is_some(),
            }),
        };
        let state = self.master.state();
        let facts = WriterFacts {
            role: settings.role,
            owner,
            silence: seen.since.elapsed(),
            has_seen_renewal: seen.is_renewal,
            is_backup_requested: settings.role == TargetRole::Heir
                && is_any_backup_requested(&BoundClaim::list(&state), &UpkeepRecord::load(&state)),
            period: settings.parse_schedule().and_then(|schedule| schedule.period(self.master.now())),
        };
        drop(state);
        let role = facts.decide_role();
        if role == TargetRole::Writer {
            WriterMark::write(&self.master, &target).await?;
        }
        if role != settings.role {
            tracing::info!(?role, earlier = ?settings.role, "the cluster has a new role at the target of its backups");
            settings.store_role(&self.master, Some(self.writer.term.number), role).await?;
        }
        Ok(())
    }
}
