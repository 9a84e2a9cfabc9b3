//! The resources of pods, as admission sums and defaults them. The API server, controllers and the agent share
//! these calculations, so they always agree.

pub mod pod_level_resources;
pub mod resource_list;
