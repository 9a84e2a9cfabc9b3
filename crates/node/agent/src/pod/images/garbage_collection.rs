//! Runs the runtime's image garbage collection periodically, and tells it which images the pods need.

use std::sync::Arc;
use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::{container, pod, volume};
use xebec_runtime::Runtime;

const COLLECTION_INTERVAL: Duration = Duration::from_secs(60);

/// Never returns. `pods` must be synced: images that it does not name may be removed.
pub(crate) async fn run(runtime: Arc<dyn Runtime>, pods: Arc<Cache>) {
    loop {
        collect(&*runtime, &pods).await;
        tokio::time::sleep(COLLECTION_INTERVAL).await;
    }
}

async fn collect(runtime: &dyn Runtime, pods: &Cache) {
    let wanted: Vec<String> = pods.list().iter().flat_map(|pod| image_names(pod)).collect();
    match runtime.collect_images(&wanted).await {
        Ok(removed) => {
            for image in removed {
                tracing::info!(names = ?image.names, image.size_bytes, "removed unused image");
            }
        }
        Err(error) => tracing::warn!(%error, "failed to remove unused images"),
    }
}

fn image_names(pod: &Object) -> impl Iterator<Item = String> {
    let containers = pod::all_containers(pod).filter_map(|container| container::IMAGE.find(container));
    let volumes = pod::spec::VOLUMES.get(pod).filter_map(|volume| volume::image::REFERENCE.find(volume));
    containers.chain(volumes).map(str::to_owned)
}
