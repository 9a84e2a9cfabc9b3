//! A running `xctl ui`.

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use xebec_tests::browser::HeadlessBrowser;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::{Xctl, XctlWatch};

const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct PageServer {
    pub(crate) link: String,
    _process: XctlWatch,
}

impl PageServer {
    pub(crate) fn start(kubeconfig: &Path) -> Self {
        let process = Xctl::new(kubeconfig).spawn(&["ui", "--no-browser"]);
        let link =
            eventually("the link", TIMEOUT, || process.lines().into_iter().next().context("no output"));
        Self { link, _process: process }
    }

    pub(crate) fn with_browser(kubeconfig: &Path) -> (Self, HeadlessBrowser) {
        let server = Self::start(kubeconfig);
        let browser = HeadlessBrowser::open(&server.link);
        (server, browser)
    }
}
