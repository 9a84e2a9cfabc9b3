//! The points at which a restore waits for the others of its group. See [`xebec_backup_rules::restore_group`].

use anyhow::{Context as _, Result, bail, ensure};
use tokio::time::sleep;
use xebec_apimachinery::object::Object;
use xebec_backup_rules::restore_group::{GroupStep, RestoreGroup};
use xebec_volume_records::volume_restore::{RestoreOrder, RestorePhase};

use super::VolumeRestore;
use crate::leader::volume_tasks::PAUSE;

impl VolumeRestore {
    pub(super) fn read_group(&self, order: &RestoreOrder) -> RestoreGroup {
        RestoreGroup::new(&self.request.volume, order, |name| {
            RestoreOrder::from_volume(&self.writer.read(name)?)
        })
    }

    /// Returns when the volume, whose copy is whole, may be closed.
    pub(super) async fn wait_for_copies(&self) -> Result<()> {
        self.wait_for_group(|order| order.is_copied = true, RestoreGroup::decide_stop).await
    }

    /// Returns when the volume, whose copy is in place, may be opened.
    pub(super) async fn wait_for_replacements(&self) -> Result<()> {
        let announce = |order: &mut RestoreOrder| {
            order.phase = RestorePhase::Replacing;
            order.is_in_place = true;
        };
        self.wait_for_group(announce, RestoreGroup::decide_end).await
    }

    async fn wait_for_group(
        &self,
        announce: impl Fn(&mut RestoreOrder),
        decide: fn(&RestoreGroup) -> GroupStep,
    ) -> Result<()> {
        let (_, order) = self.read_order()?;
        if order.group.is_empty() {
            return Ok(());
        }
        self.edit_order(announce).await?;
        loop {
            let step = decide(&self.read_group(&order));
            match step {
                GroupStep::Proceed => return Ok(()),
                GroupStep::Wait => sleep(PAUSE).await,
                GroupStep::Fail(cause) => bail!(cause),
            }
        }
    }

    /// Gives the group up, so that this order may fail. That is refused once its first copy may be in place.
    pub(super) async fn fail_group(&self, group: &RestoreGroup, cause: &str) -> Result<()> {
        let Some(first) = group.find_decider().and_then(|name| self.writer.read(name)) else { return Ok(()) };
        let fail = |volume: &mut Object| {
            let order = RestoreOrder::from_volume(volume).filter(|order| order.id == self.request.order_id);
            let order = order.context("the order of the group's first volume has changed")?;
            ensure!(order.can_go_back(), "the group's first volume is being replaced");
            RestoreOrder { phase: RestorePhase::Failed, error: cause.to_owned(), ..order }.set(volume);
            Ok(())
        };
        self.writer.edit(&first, fail).await.map(drop)
    }
}
