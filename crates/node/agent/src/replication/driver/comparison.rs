//! A node's part in the comparison of the copies. See [`CopyComparison`].

use std::{fs, io};

use jiff::Timestamp;
use tokio::task::spawn_blocking;
use xebec_files::if_found;
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_replication::{CopyCommand, DeviceRole};
use xebec_volume_records::replication::{
    BLOCK_BYTES, BlockSuspicion, ComparisonTask, CopyComparison, MAX_SUSPECT_BLOCKS,
};

use super::CopyDriver;
use crate::replication::drbd::KernelStatus;
use crate::replication::marked_blocks::MarkedImage;
use crate::replication::node_copy::{CopyError, NodeCopy};
use crate::replication::observed_copy::ObservedCopy;

impl CopyDriver {
    /// Returns whether it has taken a step.
    pub(super) async fn compare(
        &mut self,
        copy: &NodeCopy<'_>,
        seen: &ObservedCopy,
    ) -> Result<bool, CopyError> {
        let Some((device, kernel)) = &seen.attached else { return Ok(false) };
        if kernel.transfer.is_some() || !kernel.status.is_in_sync() {
            return Ok(false);
        }
        let comparison = seen.stored.comparison.clone();
        if let Some(suspicion) = &comparison.suspicion {
            if suspicion.find_next_reader() != seen.side {
                return Ok(false);
            }
            let next = follow_suspicion(copy, comparison.clone(), suspicion).await?;
            return self.store_comparison(seen, next).await.map(|_| true);
        }
        // DRBD ends a comparison without a word when the link breaks.
        if let Some(start) = self.comparison_start
            && kernel.read.has_grown_by(start, device.size_bytes()?)
        {
            let Some(next) = assess_marks(copy, seen, kernel.marked_bytes).await? else { return Ok(false) };
            tracing::info!(volume = self.name, kernel.marked_bytes, "compared the copies of a volume");
            if self.store_comparison(seen, next).await? {
                self.comparison_start = None;
            }
            return Ok(true);
        }
        let created_at = CREATION_TIMESTAMP.find(&seen.volume).unwrap_or_default();
        match (comparison.find_due_task(created_at, Timestamp::now()), kernel.status.role) {
            (Some(ComparisonTask::Repair), DeviceRole::Primary) if kernel.marked_bytes > 0 => {
                Box::pin(copy.run(CopyCommand::Disconnect, &seen.volume, seen.peer())).await?;
            }
            (Some(ComparisonTask::Repair), DeviceRole::Primary) => {
                self.store_comparison(seen, comparison.with_repair_done()).await?;
            }
            // The volumes of a node share its disk.
            (Some(ComparisonTask::Compare), DeviceRole::Secondary)
                if !KernelStatus::read()?.is_some_and(|status| status.has_comparison()) =>
            {
                if comparison.differing_bytes == 0 {
                    if_found(fs::remove_file(copy.folder().differing_blocks()))?;
                }
                copy.resource()?.start_comparison().await?;
                self.comparison_start = Some(kernel.read);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    async fn store_comparison(
        &mut self,
        seen: &ObservedCopy,
        comparison: CopyComparison,
    ) -> Result<bool, CopyError> {
        let mut stored = seen.stored.clone();
        stored.comparison = comparison;
        let mut volume = (*seen.volume).clone();
        stored.set(&mut volume);
        self.update(&volume).await
    }
}

/// `None` until DRBD has stored its marks.
async fn assess_marks(
    copy: &NodeCopy<'_>,
    seen: &ObservedCopy,
    marked_bytes: u64,
) -> Result<Option<CopyComparison>, CopyError> {
    let comparison = seen.stored.comparison.clone();
    let marked_blocks = marked_bytes / BLOCK_BYTES;
    if marked_blocks == 0 {
        return Ok(Some(comparison.with_result(0, Timestamp::now())));
    }
    if with_image(copy, |image| Ok(image.list_marks()?.count() as u64)).await? != marked_blocks {
        return Ok(None);
    }
    if marked_blocks > MAX_SUSPECT_BLOCKS {
        save_blocks(copy, marked_bytes, |image| image.list_marks()).await;
        return Ok(Some(comparison.with_result(marked_bytes, Timestamp::now())));
    }
    let blocks = with_image(copy, |image| image.describe(image.list_marks()?)).await?;
    Ok(Some(CopyComparison { suspicion: Some(BlockSuspicion::new(seen.side, blocks)), ..comparison }))
}

async fn follow_suspicion(
    copy: &NodeCopy<'_>,
    comparison: CopyComparison,
    suspicion: &BlockSuspicion,
) -> Result<CopyComparison, CopyError> {
    let numbers = suspicion.list_numbers();
    let own = with_image(copy, |image| image.describe(numbers)).await?;
    let left = suspicion.clone().after_reading(&own);
    if !suspicion.is_answered() {
        return Ok(CopyComparison { suspicion: Some(left), ..comparison });
    }
    let numbers = left.list_numbers();
    let differing_bytes = numbers.len() as u64 * BLOCK_BYTES;
    if differing_bytes > 0 {
        save_blocks(copy, differing_bytes, |_| Ok(numbers)).await;
    }
    Ok(comparison.with_result(differing_bytes, Timestamp::now()))
}

/// The next connection overwrites them, though they may be the right ones. A failure must not hold up the report.
async fn save_blocks<N: IntoIterator<Item = u64>>(
    copy: &NodeCopy<'_>,
    size_bytes: u64,
    list: impl FnOnce(&MarkedImage) -> io::Result<N> + Send + 'static,
) {
    let file = copy.folder().differing_blocks();
    let save = async {
        copy.context.folders.eviction.check_disk_room(&copy.folder().path, size_bytes)?;
        with_image(copy, move |image| image.save(list(image)?, &file)).await
    };
    if let Err(error) = save.await {
        tracing::warn!(volume = copy.name, %error, "failed to save the blocks in which the copies differ");
    }
}

async fn with_image<T: Send + 'static>(
    copy: &NodeCopy<'_>,
    read: impl FnOnce(&MarkedImage) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let image = copy.folder().image();
    spawn_blocking(move || read(&MarkedImage::open(&image)?)).await?
}
