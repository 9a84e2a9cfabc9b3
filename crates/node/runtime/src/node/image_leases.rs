//! Keeps the images of a container from garbage collection: its own, and those that it mounts.

use std::collections::BTreeMap;

use crate::image::{Image, ImageStore};
use crate::shim::protocol::StartRequest;
use crate::{ContainerSpec, RuntimeError};

/// The owner of an image lease. Ids contain no `+`, so that the prefix of one pod never matches
/// another.
pub(super) fn lease_owner(pod_uid: &str, id: &str) -> String {
    format!("{pod_uid}+{id}")
}

/// Finds and leases the images of a container.
pub(super) fn lease_images(
    store: &ImageStore,
    pod_uid: &str,
    spec: ContainerSpec,
) -> Result<StartRequest, RuntimeError> {
    let owner = lease_owner(pod_uid, &spec.id);
    let image = lease(store, &owner, &spec.image)?;
    let mut volume_layers = BTreeMap::new();
    for (number, name) in spec.volume_images().enumerate() {
        volume_layers.insert(name.to_owned(), lease(store, &format!("{owner}+{number}"), name)?.layers);
    }
    let image_id = store.image_id(&spec.image, &image)?;
    Ok(StartRequest { spec, image_id, layers: image.layers, process: image.process, volume_layers })
}

/// Releases the leases of a container.
pub(super) fn release_images(store: &ImageStore, pod_uid: &str, id: &str) -> Result<(), RuntimeError> {
    let owner = lease_owner(pod_uid, id);
    store.release(&format!("{owner}+"))?;
    store.release_one(&owner)
}

fn lease(store: &ImageStore, owner: &str, name: &str) -> Result<Image, RuntimeError> {
    let missing = || RuntimeError::ImageNotFound { image: name.to_owned() };
    let found = store.find(name)?.ok_or_else(missing)?;
    // The image may have been removed in the meantime.
    store.lease(owner, &found)?.then_some(()).ok_or_else(missing)?;
    Ok(Image { layers: store.layers_to_mount(&found)?, ..found })
}
