//! Waits until a volume is attached to this node. The Node lists the volume as in use before the attachment is
//! read, so that the leader cannot detach it between that check and the mount.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};
use tonic::Code;
use xebec_apimachinery::object::Object;
use xebec_client::Reason;
use xebec_model::storage::attachment_name;
use xebec_model::volume_attachment::{self, status};

use super::CsiVolumes;
use super::publication::TextMap;
use super::volume_limits::update_period;
use crate::pod::volumes::error::VolumeError;
use crate::pod::volumes::external::records::CsiVolume;

/// How long one attempt waits. The pod's worker is busy meanwhile.
const MAX_WAIT: Duration = Duration::from_secs(5);
/// A node may not watch attachments.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

impl CsiVolumes {
    /// Returns what the driver's controller has to tell its node service.
    pub(super) async fn wait_for_attachment(
        &self,
        volume: &CsiVolume,
        settings: &Object,
    ) -> Result<TextMap, VolumeError> {
        if !volume.is_attached {
            return Ok(TextMap::new());
        }
        let deadline = Instant::now() + MAX_WAIT;
        let unique_name = volume.unique_name();
        let mut in_use = self.reported_in_use.subscribe();
        if timeout_at(deadline, in_use.wait_for(|names| names.contains(&unique_name))).await.is_err() {
            return Err(VolumeError::NotReportedInUse);
        }
        let name = attachment_name(&volume.driver, &volume.handle, &self.node_name);
        loop {
            let outcome = match self.client.get(volume_attachment::KIND, "", &name).await {
                // The scheduler has worked with a limit that is too high.
                Ok(attachment) if is_over_limit(&attachment) && update_period(settings).is_some() => {
                    self.drivers.update_limit(&volume.driver).await;
                    return publish_context(&attachment);
                }
                Ok(attachment) => publish_context(&attachment),
                // A node is told of no attachment but its own.
                Err(error) if matches!(error.reason, Reason::NotFound | Reason::Forbidden) => {
                    Err(VolumeError::NoAttachment(name.clone()))
                }
                Err(error) => Err(error.into()),
            };
            if outcome.is_ok() || Instant::now() >= deadline {
                return outcome;
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn is_over_limit(attachment: &Object) -> bool {
    status::attach_error::ERROR_CODE.get(attachment) == Code::ResourceExhausted as i64
}

fn publish_context(attachment: &Object) -> Result<TextMap, VolumeError> {
    let name = || attachment.name().to_owned();
    if attachment.is_terminating() {
        return Err(VolumeError::Detaching(name()));
    }
    if status::ATTACHED.get(attachment) {
        let metadata = status::ATTACHMENT_METADATA.get(attachment);
        return Ok(metadata.map(|(key, value)| (key.to_owned(), value.to_owned())).collect());
    }
    Err(match status::attach_error::MESSAGE.get(attachment) {
        "" => VolumeError::NotAttachedYet(name()),
        message => VolumeError::AttachFailed { name: name(), message: message.to_owned() },
    })
}
