//! What the page shows of the webshop's traffic.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use xebec_tests::curl::curl;
use xebec_tests::stop_flag::StopOnDrop;
use xebec_tests::waiting::eventually;

use super::*;

const TIMEOUT: Duration = Duration::from_secs(60);

fn website_status(demo: &Demo) -> Result<String> {
    let url = &demo.access().ingress;
    curl(&["--no-fail", "-o", "/dev/null", "-w", "%{http_code}", "-H", "Host: www.mywebshop.com", url])
}

fn wait_for_status(demo: &Demo, expected: &str) {
    eventually(&format!("status {expected}"), TIMEOUT, || {
        // One failure among many successes is no problem yet, and one success does not end many failures.
        for _ in 0..20 {
            let actual = website_status(demo)?;
            ensure!(actual == expected, "{actual}");
        }
        Ok(())
    });
}

pub(crate) fn a_rollout_that_answers_500_is_found_and_taken_back(demo: &mut Demo) {
    wait_for_status(demo, "200");
    let answer = r"printf 'HTTP/1.1 500 Oops\r\nContent-Length: 0\r\nConnection: close\r\n\r\n'";
    let script = format!("while read -r line && [ ${{#line}} -gt 1 ]; do :; done; {answer}");
    let container = json!({"name": "httpd", "readinessProbe": null,
        "command": ["nc", "-ll", "-p", "8080", "-e", "sh", "-c", script]});
    let patch = json!({"spec": {"template": {"spec": {"containers": [container]}}}});
    demo.xctl(&["patch", "deploy/website", "-p", &patch.to_string()]).expect("patched");
    xctl(demo, "rollout status deploy/website");
    wait_for_status(demo, "500");

    let (_server, browser) = PageServer::with_browser(&demo.kubeconfig());
    browser.visit(WEBSITE);
    browser.expect("//figure[starts-with(h3, 'Requests') and contains(h3, ' failed')]//*[@class='mark']");
    browser.visit("/map?ns=default");
    browser.expect("//div[@class='call bad'][contains(., '500 from the pods')]");
    browser.visit("/");
    let problem = "//div[@class='problems']/*[contains(., 'Deployment website answers requests of Ingress')]";
    browser.click(&format!("{problem}//button[starts-with(., 'Undo')]"));
    browser.click(CONFIRM);
    wait_for_status(demo, "200");
    // Only successes in a later period of the counts end a failure, so the requests go on.
    let is_over = AtomicBool::new(false);
    let demo = &*demo;
    thread::scope(|scope| {
        let _stop = StopOnDrop(&is_over);
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                drop(website_status(demo));
            }
        });
        browser.expect("//main[@aria-busy='false' and not(contains(., 'status 500'))]");
    });
}

pub(crate) fn the_map_shows_a_denied_call(demo: &mut Demo) {
    let call =
        || demo.xctl(&["exec", "deploy/website", "--", "timeout", "1", "wget", "-qO-", "http://guestbook"]);
    let line = |class: &str| {
        format!("//div[@data-name='website']//div[@class='{class}'][contains(., '→ guestbook')]")
    };
    eventually("a call", TIMEOUT, call);
    let (_server, browser) = PageServer::with_browser(&demo.kubeconfig());
    browser.visit("/map?ns=default");
    browser.expect(&line("call"));
    demo.apply(
        "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: mute},
        spec: {podSelector: {matchLabels: {app: website}}, policyTypes: [Egress], egress: [{ports: [{port: 53, protocol: UDP}]}]}}",
    );
    eventually("three denials", TIMEOUT, || {
        ensure!((0..3).all(|_| call().is_err()), "a call has passed");
        Ok(())
    });
    browser.expect(&format!("{}[contains(., 'denied')]", line("call bad")));
    xctl(demo, "delete networkpolicy/mute");
}
