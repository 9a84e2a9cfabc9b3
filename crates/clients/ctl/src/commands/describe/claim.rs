//! Describes PersistentVolumeClaims, with the pods that use them.

use anyhow::Result;
use xebec_apimachinery::object::Object;
use xebec_model::{pod, volume};

use super::generic;
use super::page::DescriptionPage;
use crate::session::Session;

/// The names of the pods that mount the claim.
pub(super) async fn list_pods_using(session: &Session, claim: &Object) -> Result<Vec<String>> {
    let mut pods = session.list(pod::KIND, claim.namespace()).await?;
    pods.retain(|pod| {
        let mut volumes = pod::spec::VOLUMES.get(pod);
        volumes.any(|volume| volume::persistent_volume_claim::CLAIM_NAME.get(volume) == claim.name())
    });
    Ok(pods.iter().map(|pod| pod.name().to_owned()).collect())
}

/// Describes a PersistentVolumeClaim.
pub(super) fn describe(claim: &Object, users: &[String], page: &mut DescriptionPage) {
    generic::describe(claim, page);
    page.field("Used By", users.join("\n"));
}
