//! The names of images: where they came from, who may use them, and when their image was last used.
//!
//! A name is pinned unless a pull wrote it, so all names of earlier releases are pinned. The time of
//! the last use is the modification time of the manifest, which can be set on a full disk.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::PathBuf;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::store::read_json;
use super::{Digest, Image, ImageAudience, ImageName, ImageStore, ProcessConfig};
use crate::{ImageInfo, RuntimeError, Sandbox};

/// A name that refers to an image.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct ImageReference {
    pub(super) name: String,
    pub(super) manifest: Digest,
    /// For a pulled name, the index or manifest that the registry had under it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) registry_digest: Option<Digest>,
    /// For a pulled name, who has shown the right to pull it. Release 0.4.0 did not record that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) audience: Option<ImageAudience>,
}

impl ImageStore {
    /// Describes the image that [`ImageStore::find`] returns. For a tag, `pinned` applies to that tag.
    pub fn status(&self, name: &str) -> Result<Option<ImageInfo>, RuntimeError> {
        let (Some(image), Ok(parsed)) = (self.find(name)?, name.parse::<ImageName>()) else {
            return Ok(None);
        };
        let references = match parsed.digest {
            Some(_) => self.references_by_manifest()?.remove(&image.digest).unwrap_or_default(),
            None => Vec::from_iter(self.reference(&parsed.to_string())?),
        };
        Ok(Some(ImageInfo { names: vec![name.to_owned()], ..self.describe(&image, &references) }))
    }

    /// The `imageID` of a container whose image was found under `name`: a name by which it can be pulled again.
    /// An imported image has none, and gets the digest of its manifest.
    pub(crate) fn image_id(&self, name: &str, image: &Image) -> Result<String, RuntimeError> {
        let Ok(mut name) = name.parse::<ImageName>() else { return Ok(image.digest.to_string()) };
        if name.digest.is_none() {
            let reference = self.reference(&name.to_string())?.filter(|it| it.manifest == image.digest);
            name.digest = reference.and_then(|it| it.registry_digest);
        }
        Ok(match name.digest {
            Some(_) => ImageName { tag: None, ..name }.to_string(),
            None => image.digest.to_string(),
        })
    }

    /// All images with their names, sorted by the first name.
    pub fn ls(&self) -> Result<Vec<ImageInfo>, RuntimeError> {
        Ok(self.named_images()?.into_iter().map(|(_, info)| info).collect())
    }

    /// The images that have a name, without the settings of their process.
    pub(super) fn named_images(&self) -> Result<Vec<(Image, ImageInfo)>, RuntimeError> {
        let mut images = Vec::new();
        for (digest, references) in self.references_by_manifest()? {
            if let Some(image) = self.load(&digest, &references[0].name)? {
                let info = self.describe(&image, &references);
                // The settings of one image can take megabytes.
                images.push((Image { process: ProcessConfig::default(), ..image }, info));
            }
        }
        images.sort_by(|(_, left), (_, right)| left.names.cmp(&right.names));
        Ok(images)
    }

    fn describe(&self, image: &Image, references: &[ImageReference]) -> ImageInfo {
        let mut names: Vec<String> = references.iter().map(|reference| reference.name.clone()).collect();
        names.sort();
        let modified = fs::metadata(self.blob_path(&image.digest)).and_then(|metadata| metadata.modified());
        // An image without a name was imported, since a pulled one keeps its digest as a name.
        let pinned =
            references.is_empty() || references.iter().any(|reference| reference.registry_digest.is_none());
        let audiences = references.iter().filter_map(|reference| reference.audience.clone());
        ImageInfo {
            names,
            digest: image.digest.to_string(),
            size_bytes: image.size_bytes,
            pinned,
            audience: if pinned { ImageAudience::Everybody } else { audiences.collect() },
            last_used: modified.ok().and_then(|time| time.try_into().ok()),
        }
    }

    pub(super) fn mark_used(&self, manifest: &Digest, now: Timestamp) {
        // A failure only changes the order in which unused images are removed.
        let Ok(now) = now.try_into() else { return };
        let _ = File::open(self.blob_path(manifest)).and_then(|file| file.set_modified(now));
    }

    /// The manifest that a name refers to. Its digest may be that of a pulled index.
    pub(super) fn manifest_digest(&self, name: &ImageName) -> Result<Option<Digest>, RuntimeError> {
        let reference = match &name.digest {
            Some(digest) if self.blob_path(digest).exists() => return Ok(Some(digest.clone())),
            Some(_) => {
                self.references()?.into_iter().find(|reference| reference.registry_digest == name.digest)
            }
            None => self.reference(&name.to_string())?,
        };
        Ok(reference.map(|reference| reference.manifest))
    }

    /// A damaged image counts as missing, so that a pull can repair it.
    pub(super) fn find_pinned(&self, name: &ImageName) -> Option<ImageInfo> {
        self.status(&name.to_string()).ok()?.filter(|image| image.pinned)
    }

    /// What the registry had under this name at the last pull.
    pub(super) fn registry_digest(&self, name: &ImageName) -> Result<Option<Digest>, RuntimeError> {
        Ok(self.reference(&name.to_string())?.and_then(|reference| reference.registry_digest))
    }

    /// Records that the registry, which still has `registry_digest` under this name, has admitted a puller.
    pub(super) fn confirm_pull(
        &self,
        name: &ImageName,
        registry_digest: &Digest,
        puller: ImageAudience,
    ) -> Result<ImageInfo, RuntimeError> {
        let _lock = self.lock()?;
        let is_same =
            |reference: &ImageReference| reference.registry_digest.as_ref() == Some(registry_digest);
        let Some(reference) = self.reference(&name.to_string())?.filter(is_same) else {
            return Err(RuntimeError::ImageNotFound { image: name.to_string() });
        };
        let audience = Some(reference.audience.clone().into_iter().chain([puller]).collect());
        if audience != reference.audience {
            self.put_reference(&ImageReference { audience, ..reference })?;
        }
        self.refresh(name)
    }

    /// Gives each image that has no audience yet to the namespaces whose containers use it.
    pub(crate) fn record_present_users(&self, sandboxes: &[Sandbox]) -> Result<(), RuntimeError> {
        let mut unrecorded = self.references()?;
        unrecorded.retain(|reference| reference.registry_digest.is_some() && reference.audience.is_none());
        if unrecorded.is_empty() {
            return Ok(());
        }
        let mut users: BTreeMap<Digest, BTreeSet<String>> = BTreeMap::new();
        for sandbox in sandboxes {
            for name in sandbox.containers.iter().filter_map(|container| container.image.parse().ok()) {
                if let Some(manifest) = self.manifest_digest(&name)? {
                    users.entry(manifest).or_default().insert(sandbox.namespace.clone());
                }
            }
        }
        let _lock = self.lock()?;
        unrecorded.into_iter().try_for_each(|reference| {
            let namespaces = users.get(&reference.manifest).cloned().unwrap_or_default();
            self.put_reference(&ImageReference {
                audience: Some(ImageAudience::Namespaces(namespaces)),
                ..reference
            })
        })
    }

    /// Marks an image as used, and describes it.
    fn refresh(&self, name: &ImageName) -> Result<ImageInfo, RuntimeError> {
        if let Some(manifest) = self.manifest_digest(name)? {
            self.mark_used(&manifest, Timestamp::now());
        }
        let image = name.to_string();
        self.status(&image)?.ok_or(RuntimeError::ImageNotFound { image })
    }

    /// Stores a pulled image whose layers are unpacked, unless the name was imported in the meantime.
    pub(super) fn commit_pull(
        &self,
        name: &ImageName,
        registry_digest: Digest,
        config: &[u8],
        manifest: &[u8],
        puller: ImageAudience,
    ) -> Result<ImageInfo, RuntimeError> {
        let _lock = self.lock()?;
        if let Some(imported) = self.find_pinned(name) {
            return Ok(imported);
        }
        // When a tag moves, its previous image stays available by digest until it is collected.
        if let Ok(Some(previous)) = self.reference(&name.to_string())
            && previous.registry_digest.as_ref().is_some_and(|previous| *previous != registry_digest)
        {
            let name =
                ImageName { tag: None, digest: previous.registry_digest.clone(), ..name.clone() }.to_string();
            if self.reference(&name)?.is_none() {
                self.put_reference(&ImageReference { name, ..previous })?;
            }
        }
        self.put_blob(config)?;
        let manifest = self.put_blob(manifest)?;
        // Whoever has pulled an earlier image of this name may have lost the right since.
        let same_image =
            self.reference(&name.to_string()).ok().flatten().filter(|it| it.manifest == manifest);
        self.put_reference(&ImageReference {
            name: name.to_string(),
            manifest,
            registry_digest: Some(registry_digest),
            audience: Some(same_image.and_then(|it| it.audience).into_iter().chain([puller]).collect()),
        })?;
        self.refresh(name)
    }

    pub(super) fn put_reference(&self, reference: &ImageReference) -> Result<(), RuntimeError> {
        let bytes = serde_json::to_vec(reference).expect("all keys are strings");
        self.write(&self.reference_path(&reference.name), &bytes)
    }

    pub(super) fn reference_path(&self, name: &str) -> PathBuf {
        self.root.join("refs").join(Digest::from_bytes(name.as_bytes()).hex())
    }

    fn reference(&self, name: &str) -> Result<Option<ImageReference>, RuntimeError> {
        read_json(&self.reference_path(name))
    }

    pub(super) fn references(&self) -> Result<Vec<ImageReference>, RuntimeError> {
        self.files("refs")?.iter().filter_map(|path| read_json(path).transpose()).collect()
    }

    fn references_by_manifest(&self) -> Result<BTreeMap<Digest, Vec<ImageReference>>, RuntimeError> {
        let mut grouped: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for reference in self.references()? {
            grouped.entry(reference.manifest.clone()).or_default().push(reference);
        }
        Ok(grouped)
    }
}
