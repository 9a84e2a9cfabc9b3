//! `set image`: `CONTAINER=IMAGE`, or `*=IMAGE` for every container.

use anyhow::{Result, bail};
use xebec_apimachinery::object::Object;
use xebec_model::container;

use super::for_each_container;

pub(super) fn is_change(word: &str) -> bool {
    word.contains('=')
}

/// Parses `CONTAINER=IMAGE` arguments.
pub(super) fn parse_changes(changes: &[String]) -> Result<Vec<(String, String)>> {
    if changes.is_empty() {
        bail!("at least one image update is required: CONTAINER=IMAGE");
    }
    let read = |change: &String| match change.split_once('=') {
        Some((container, image)) if !container.is_empty() && !image.is_empty() => {
            Ok((container.to_owned(), image.to_owned()))
        }
        _ => bail!("{change:?}: expected CONTAINER=IMAGE"),
    };
    changes.iter().map(read).collect()
}

/// Sets the images of the containers.
pub(super) fn set(object: &mut Object, images: &[(String, String)]) -> Result<()> {
    for (pattern, image) in images {
        for_each_container(object, pattern, |container| container::IMAGE.set(container, image))?;
    }
    Ok(())
}
