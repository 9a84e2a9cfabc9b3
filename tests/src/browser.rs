//! Headless Chromium, driven through WebDriver, with `xctl ui` open in it.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use xebec_json::{Value, json};

use crate::child_process::KillOnDrop;
use crate::curl::curl_with_timeout;
use crate::waiting::eventually;

const TIMEOUT: Duration = Duration::from_secs(60);
const FLAGS: [&str; 6] = [
    "--headless",
    "--disable-gpu",
    "--disable-background-networking",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--window-size=1400,900",
];

/// When it is dropped, it asserts that no script has failed or broken the content security policy.
pub struct HeadlessBrowser {
    session: String,
    origin: String,
    _driver: KillOnDrop,
}

impl HeadlessBrowser {
    /// Opens the link that `xctl ui` has printed.
    #[must_use]
    pub fn open(link: &str) -> Self {
        let (origin, _) = link.split_once("/#").expect("a link");
        let started = Command::new("chromedriver").arg("--port=0").stdout(Stdio::piped()).spawn();
        let mut driver =
            KillOnDrop(started.expect("chromedriver starts: install the package chromium-driver"));
        let mut lines =
            BufReader::new(driver.0.stdout.as_mut().expect("a pipe")).lines().map_while(Result::ok);
        let port = lines
            .find_map(|line| Some(line.split_once("successfully on port ")?.1.replace('.', "")))
            .expect("a port");
        let mut browser = Self {
            session: format!("http://127.0.0.1:{port}/session"),
            origin: origin.to_owned(),
            _driver: driver,
        };
        let args: Vec<_> =
            FLAGS.into_iter().chain(nix::unistd::geteuid().is_root().then_some("--no-sandbox")).collect();
        let created = browser
            .post("", &json!({"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": args}}}}));
        browser.session +=
            &format!("/{}", created.expect("Chromium starts")["sessionId"].as_str().expect("an id"));
        browser.visit(&link[origin.len()..]);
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

    /// Loads the page anew, at this path.
    pub fn visit(&self, path: &str) {
        self.post("/url", &json!({"url": format!("{}{path}", self.origin)})).expect(path);
    }

    /// The value of an expression in JavaScript. A promise is awaited.
    pub fn evaluate(&self, expression: &str) -> Value {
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

    /// Waits for the element of an XPath.
    pub fn expect(&self, xpath: &str) {
        self.with_element(xpath, |_| Ok(Value::Null));
    }

    /// Waits for the element of an XPath, and clicks it.
    pub fn click(&self, xpath: &str) {
        self.with_element(xpath, |id| self.post(&format!("/element/{id}/click"), &json!({})));
    }

    /// Waits for the element of an XPath, and types there.
    pub fn type_into(&self, xpath: &str, text: &str) {
        self.with_element(xpath, |id| self.post(&format!("/element/{id}/value"), &json!({"text": text})));
    }

    /// Gives the window this width in pixels.
    pub fn set_width(&self, width: u32) {
        let params = json!({"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false});
        self.post(
            "/goog/cdp/execute",
            &json!({"cmd": "Emulation.setDeviceMetricsOverride", "params": params}),
        )
        .expect("set");
    }
}

impl Drop for HeadlessBrowser {
    fn drop(&mut self) {
        let log = self.post("/se/log", &json!({"type": "browser"})).unwrap_or_default();
        let _ = curl_with_timeout(TIMEOUT, &["-XDELETE", &self.session]);
        let mut entries = log.as_array().into_iter().flatten();
        let has_error = entries.any(|entry| entry["source"] == "javascript" || entry["source"] == "security");
        assert!(std::thread::panicking() || !has_error, "{log}");
    }
}
