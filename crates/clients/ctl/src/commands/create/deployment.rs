//! `create deployment`: one container, and pods with the label `app=NAME`.

use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::deployment::spec;
use xebec_model::{Container, container, object};

use super::new_object;
use crate::cli::dry_run_output::DryRunOutputArgs;

#[derive(Args)]
pub(crate) struct DeploymentArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// The container image
    #[arg(long)]
    pub(crate) image: String,
    /// The number of replicas
    #[arg(short, long, default_value_t = 1)]
    pub(crate) replicas: u32,
    /// The port that the container listens on
    #[arg(long)]
    pub(crate) port: Option<u16>,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
    /// The command to run instead of the image's default
    #[arg(last = true)]
    pub(crate) command: Vec<String>,
}

/// Builds the Deployment.
pub(super) fn build_deployment(args: &DeploymentArgs) -> Object {
    // Unchecked keys: labels.
    let labels = json!({"app": args.name});
    let mut container = Container::from(json!({"name": container_name(&args.image), "image": args.image}));
    container::COMMAND.set_or_omit(&mut container, json!(args.command));
    if let Some(port) = args.port {
        container::PORTS.push(&mut container, json!({"containerPort": port}));
    }
    let mut object = new_object("apps/v1", "Deployment", &args.name);
    object::metadata::LABELS.set(&mut object, labels.clone());
    spec::REPLICAS.set(&mut object, args.replicas);
    spec::selector::MATCH_LABELS.set(&mut object, labels.clone());
    spec::template::metadata::LABELS.set(&mut object, labels);
    spec::template::spec::CONTAINERS.set(&mut object, [container]);
    object
}

/// Derives a valid container name from an image: `web` for `example.com/shop/web:1`.
fn container_name(image: &str) -> String {
    let last = image.rsplit('/').next().unwrap_or(image);
    let name = last.split([':', '@']).next().unwrap_or(last);
    let letter = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' };
    name.chars().map(letter).collect::<String>().trim_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derives_the_container_name_from_the_image() {
        let cases = [
            ("web", "web"),
            ("example.com:5000/shop/web:1", "web"),
            ("example.com/My_App.x@sha256:0123", "my-app-x"),
        ];
        for (image, name) in cases {
            assert_eq!(container_name(image), name);
        }
    }
}
