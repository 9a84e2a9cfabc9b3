//! Pulls from a real `docker-registry` on loopback. [`front`] adds what it cannot do: tokens,
//! redirects and faults.

mod access;
mod collection;
mod content;
mod faults;
mod front;
mod host_settings;
mod layout;

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use nix::mount::{MntFlags, MsFlags};
use tempfile::TempDir;
use xebec_tests::registry::{PASSWORD, Registry, RegistryOptions, USERNAME};

use self::front::{Front, Reply};
use self::layout::{OciLayout, TestLayer, push};
use super::*;

/// The limit for things that happen at once unless the machine is overloaded.
const TIMEOUT: Duration = Duration::from_secs(60);

fn start_registry() -> Registry {
    Registry::start(Ipv4Addr::LOCALHOST.into(), RegistryOptions::default()).expect("the registry starts")
}

fn password(password: &str) -> Credentials {
    Credentials::Basic { username: USERNAME.into(), password: password.into() }
}

/// An empty store with a puller that retries without delay.
struct TestNode {
    puller: ImagePuller,
    store: ImageStore,
    dir: TempDir,
}

impl TestNode {
    fn new() -> TestNode {
        TestNode::with_config("")
    }

    fn with_config(yaml: &str) -> TestNode {
        TestNode::in_dir(TempDir::new().expect("tempdir"), yaml)
    }

    /// Requires root.
    fn with_disk(size: &str) -> TestNode {
        let dir = TempDir::new().expect("tempdir");
        let options = format!("size={size},huge=never");
        nix::mount::mount(Some("tmpfs"), dir.path(), Some("tmpfs"), MsFlags::empty(), Some(&*options))
            .expect("mount");
        TestNode::in_dir(dir, "")
    }

    fn in_dir(dir: TempDir, yaml: &str) -> TestNode {
        let store = ImageStore::open(dir.path()).expect("the store opens");
        let mut puller =
            ImagePuller::new(store.clone(), RegistriesConfig::from_yaml(yaml).expect("is valid"));
        puller.retry.first_delay = Duration::ZERO;
        TestNode { puller, store, dir }
    }

    async fn pull(&self, name: &str) -> ImageInfo {
        self.puller.pull(name, &[]).await.expect("the pull succeeds")
    }

    async fn assert_fails(&self, name: &str, kind: PullErrorKind) -> String {
        let error = self.puller.pull(name, &[]).await.expect_err("the pull fails");
        assert_eq!(error.kind, kind, "{error}");
        assert_eq!(self.count("tmp"), 0);
        error.message
    }

    fn image(&self, name: &str) -> crate::image::Image {
        self.store.find(name).expect("the store is readable").expect("the image exists")
    }

    /// The names of the files in an image, the lowest layer first.
    fn file_names(&self, name: &str) -> Vec<String> {
        let entries =
            self.image(name).layers.into_iter().flat_map(|layer| fs::read_dir(layer).expect("reads"));
        entries.map(|entry| entry.expect("reads").file_name().to_string_lossy().into_owned()).collect()
    }

    fn count(&self, store_dir: &str) -> usize {
        self.store.files(store_dir).expect("the store is readable").len()
    }
}

impl Drop for TestNode {
    fn drop(&mut self) {
        // Only `with_disk` mounts something.
        let _ = nix::mount::umount2(self.dir.path(), MntFlags::MNT_DETACH);
    }
}
