//! Headless Chromium, driven through WebDriver, with `xctl ui` open in it.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use xebec_tests::child_process::KillOnDrop;
use xebec_tests::curl::curl_with_timeout;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::{Xctl, XctlWatch};

const TIMEOUT: Duration = Duration::from_secs(60);
const FLAGS: [&str; 6] = [
    "--headless",
    "--disable-gpu",
    "--disable-background-networking",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--window-size=1400,900",
];

/// A running `xctl ui`.
pub(crate) struct PageServer {
    pub(crate) origin: String,
    pub(crate) token: String,
    _process: XctlWatch,
}

impl PageServer {
    pub(crate) fn start(kubeconfig: &Path) -> Self {
        let process = Xctl::new(kubeconfig).spawn(&["ui", "--no-browser"]);
        let link =
            eventually("the link", TIMEOUT, || process.lines().into_iter().next().context("no output"));
        let (origin, token) = link.split_once("/#token=").expect("a link");
        Self { origin: origin.to_owned(), token: token.to_owned(), _process: process }
    }
}

pub(crate) struct Browser {
    session: String,
    server: PageServer,
    _driver: KillOnDrop,
}

impl Browser {
    pub(crate) fn open(kubeconfig: &Path) -> Self {
        let mut driver = KillOnDrop(
            Command::new("chromedriver").arg("--port=0").stdout(Stdio::piped()).spawn().expect("it starts"),
        );
        let mut lines =
            BufReader::new(driver.0.stdout.as_mut().expect("a pipe")).lines().map_while(Result::ok);
        let port = lines
            .find_map(|line| Some(line.split_once("successfully on port ")?.1.replace('.', "")))
            .expect("a port");
        let mut browser = Self {
            session: format!("http://127.0.0.1:{port}/session"),
            server: PageServer::start(kubeconfig),
            _driver: driver,
        };
        let args: Vec<_> =
            FLAGS.into_iter().chain(nix::unistd::geteuid().is_root().then_some("--no-sandbox")).collect();
        let created = browser
            .post("", &json!({"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": args}}}}));
        browser.session +=
            &format!("/{}", created.expect("Chromium starts")["sessionId"].as_str().expect("an id"));
        browser.visit(&format!("/#token={}", browser.server.token));
        browser.expect("//nav");
        browser
    }

    fn post(&self, path: &str, body: &Value) -> Result<Value> {
        let answer =
            curl_with_timeout(TIMEOUT, &["--json", &body.to_string(), &format!("{}{path}", self.session)])?;
        let value = serde_json::from_str::<Value>(&answer)?["value"].take();
        ensure!(value["error"].is_null(), "{}", value["message"]);
        Ok(value)
    }

    pub(crate) fn visit(&self, path: &str) {
        self.post("/url", &json!({"url": format!("{}{path}", self.server.origin)})).expect(path);
    }

    pub(crate) fn evaluate(&self, expression: &str) -> Value {
        self.post("/execute/sync", &json!({"script": format!("return {expression}"), "args": []}))
            .expect(expression)
    }

    /// Waits for the element of an XPath, and until `act` succeeds with it.
    fn with_element(&self, xpath: &str, act: impl Fn(&str) -> Result<Value>) {
        eventually(xpath, TIMEOUT, || {
            let found = self.post("/element", &json!({"using": "xpath", "value": xpath}));
            let found = found.with_context(|| self.evaluate("document.body.innerText"))?;
            act(found.as_object().and_then(|it| it.values().next()?.as_str()).context("an element")?)
        });
    }

    pub(crate) fn expect(&self, xpath: &str) {
        self.with_element(xpath, |_| Ok(Value::Null));
    }

    pub(crate) fn click(&self, xpath: &str) {
        self.with_element(xpath, |id| self.post(&format!("/element/{id}/click"), &json!({})));
    }

    pub(crate) fn type_into(&self, xpath: &str, text: &str) {
        self.with_element(xpath, |id| self.post(&format!("/element/{id}/value"), &json!({"text": text})));
    }

    pub(crate) fn set_width(&self, width: u32) {
        let params = json!({"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false});
        self.post(
            "/goog/cdp/execute",
            &json!({"cmd": "Emulation.setDeviceMetricsOverride", "params": params}),
        )
        .expect("set");
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let log = self.post("/se/log", &json!({"type": "browser"})).unwrap_or_default();
        let _ = curl_with_timeout(TIMEOUT, &["-XDELETE", &self.session]);
        let mut entries = log.as_array().into_iter().flatten();
        let has_error = entries.any(|entry| entry["source"] == "javascript" || entry["source"] == "security");
        assert!(std::thread::panicking() || !has_error, "{log}");
    }
}
