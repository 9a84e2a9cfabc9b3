//! Writes the records of pushes, see [`xebec_model::image_push`].

use anyhow::Result;
use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_client::{Client, DeleteParams, ListParams};
use xebec_model::config_map;
use xebec_model::image_push::{ImagePush, LABEL, NAMESPACE};
use xebec_model::object::metadata;

/// How many pushes may begin at the same time.
const MAX_ATTEMPTS: u64 = 32;
/// After this time, the `xctl` of an unfinished push counts as killed.
const MAX_DURATION: SignedDuration = SignedDuration::from_hours(24);

/// Stores the push with the next number.
pub(super) async fn begin(client: &Client, mut push: ImagePush) -> Result<ImagePush> {
    let last = list(client).await?.iter().filter_map(ImagePush::from_record).map(|it| it.number).max();
    let mut attempt = 1;
    loop {
        push.number = last.unwrap_or(0).saturating_add(attempt);
        match client.create(config_map::KIND, &push.to_record()).await {
            Ok(_) => return Ok(push),
            Err(error) if error.reason == Reason::AlreadyExists && attempt < MAX_ATTEMPTS => attempt += 1,
            Err(error) => return Err(error.into()),
        }
    }
}

/// Stores the push's images, and removes the records that no node needs. Without images, it has failed everywhere.
pub(super) async fn finish(client: &Client, push: &ImagePush) -> Result<()> {
    if !push.is_finished() {
        return Ok(remove(client, push).await?);
    }
    client.update(config_map::KIND, &push.to_record()).await?;
    let records = list(client).await?;
    let all = Vec::from_iter(records.iter().filter_map(ImagePush::from_record));
    for record in &records {
        let Some(other) = ImagePush::from_record(record) else { continue };
        let created_at = metadata::CREATION_TIMESTAMP.text(record).parse();
        let is_old = created_at.is_ok_and(|time| Timestamp::now().duration_since(time) > MAX_DURATION);
        if other.is_superseded(&all) || (is_old && !other.is_finished()) {
            remove(client, &other).await?;
        }
    }
    Ok(())
}

async fn list(client: &Client) -> Result<Vec<Object>, ApiError> {
    let params = ListParams { label_selector: LABEL.to_owned(), ..ListParams::default() };
    Ok(client.list(config_map::KIND, NAMESPACE, &params).await?.items)
}

async fn remove(client: &Client, push: &ImagePush) -> Result<(), ApiError> {
    match client.delete(config_map::KIND, NAMESPACE, &push.name(), &DeleteParams::default()).await {
        Err(error) if error.reason != Reason::NotFound => Err(error),
        _ => Ok(()),
    }
}
