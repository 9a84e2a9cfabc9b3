//! The guestbook: a web page whose entries are stored in Redis. It is configured by environment
//! variables:
//!
//! | variable | meaning |
//! |---|---|
//! | `LISTEN` | the listen address, by default port 8080 of every address |
//! | `GREETING` | the page's heading |
//! | `REDIS_HOST`, `REDIS_PORT` | the Redis server, by default `REDIS_SERVICE_HOST` and `REDIS_SERVICE_PORT` |
//! | `REDIS_PASSWORD` | the Redis password |
//!
//! `guestbook api` serves the webshop's API instead.

mod api;
mod redis;

use std::env;
use std::sync::Arc;

use anyhow::{Context, Result};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::get;
use axum::{Form, Json, Router};
use serde::Deserialize;
use tokio::signal::unix::{SignalKind, signal};

use crate::redis::RedisClient;

/// The key of the Redis list that holds the entries.
const ENTRIES_KEY: &str = "guestbook";
/// The number of entries that are kept and shown.
const MAX_ENTRIES: usize = 1000;
const MAX_ENTRY_CHARS: usize = 500;

struct Guestbook {
    greeting: String,
    redis: RedisClient,
}

#[derive(Deserialize)]
struct NewEntry {
    entry: String,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let app = if env::args().nth(1).as_deref() == Some("api") { api::router() } else { guestbook_router() };
    // An IPv6 socket takes IPv4 too.
    let everywhere =
        if std::path::Path::new("/proc/net/if_inet6").exists() { "[::]:8080" } else { "0.0.0.0:8080" };
    let address = first_env_var(&["LISTEN"]).unwrap_or_else(|| everywhere.to_owned());
    let listener = tokio::net::TcpListener::bind(&address)
        .await
        .with_context(|| format!("cannot listen on {address}"))?;
    let mut terminate = signal(SignalKind::terminate())?;
    let stop = async move {
        terminate.recv().await;
    };
    axum::serve(listener, app).with_graceful_shutdown(stop).await?;
    Ok(())
}

fn guestbook_router() -> Router {
    let guestbook = Arc::new(Guestbook {
        greeting: first_env_var(&["GREETING"]).unwrap_or_else(|| "Welcome to the guestbook".to_owned()),
        redis: RedisClient::new(redis_address(), first_env_var(&["REDIS_PASSWORD"])),
    });
    Router::new()
        .route("/", get(show_page))
        .route("/entries", get(list_entries).post(add_entry))
        .route("/healthz", get(healthz))
        .with_state(guestbook)
}

#[allow(clippy::disallowed_methods, reason = "the pod is configured by environment variables")]
fn first_env_var(names: &[&str]) -> Option<String> {
    names.iter().find_map(|name| env::var(name).ok()).filter(|value| !value.is_empty())
}

fn redis_address() -> String {
    let host = first_env_var(&["REDIS_HOST", "REDIS_SERVICE_HOST"]).unwrap_or_else(|| "redis".to_owned());
    format!("{host}:{}", redis_port(first_env_var(&["REDIS_PORT"]), first_env_var(&["REDIS_SERVICE_PORT"])))
}

/// Ignores a `REDIS_PORT` that is not a number: Kubernetes sets that variable to the URL of the
/// Service, such as `tcp://10.43.0.9:6379`.
fn redis_port(configured: Option<String>, from_service: Option<String>) -> u16 {
    let number = |text: Option<String>| text.and_then(|text| text.parse().ok());
    number(configured).or_else(|| number(from_service)).unwrap_or(6379)
}

async fn show_page(State(book): State<Arc<Guestbook>>) -> Response {
    match book.redis.range(ENTRIES_KEY, MAX_ENTRIES).await {
        Ok(entries) => Html(render_page(&book.greeting, &entries)).into_response(),
        Err(error) => redis_unavailable(&error),
    }
}

async fn list_entries(State(book): State<Arc<Guestbook>>) -> Response {
    match book.redis.range(ENTRIES_KEY, MAX_ENTRIES).await {
        Ok(entries) => Json(entries).into_response(),
        Err(error) => redis_unavailable(&error),
    }
}

async fn add_entry(State(book): State<Arc<Guestbook>>, Form(new): Form<NewEntry>) -> Response {
    let entry = new.entry.trim();
    if entry.is_empty() || entry.chars().count() > MAX_ENTRY_CHARS {
        let message = format!("entry: 1 to {MAX_ENTRY_CHARS} characters, please\n");
        return (StatusCode::BAD_REQUEST, message).into_response();
    }
    match book.redis.push(ENTRIES_KEY, entry, MAX_ENTRIES).await {
        Ok(()) => Redirect::to("/").into_response(),
        Err(error) => redis_unavailable(&error),
    }
}

/// The pod is ready only while Redis responds. That affects all replicas alike, but a Service without
/// endpoints is easier to diagnose than error pages.
async fn healthz(State(book): State<Arc<Guestbook>>) -> Response {
    match book.redis.ping().await {
        Ok(()) => "ok\n".into_response(),
        Err(error) => redis_unavailable(&error),
    }
}

fn redis_unavailable(error: &anyhow::Error) -> Response {
    (StatusCode::SERVICE_UNAVAILABLE, format!("redis is away: {error:#}\n")).into_response()
}

fn render_page(greeting: &str, entries: &[String]) -> String {
    let items: String = entries.iter().map(|entry| format!("<li>{}</li>\n", escape_html(entry))).collect();
    format!(
        "<!doctype html><meta charset=utf-8><title>Guestbook</title>\n<h1>{}</h1>\n\
         <form method=post action=/entries><input name=entry maxlength={MAX_ENTRY_CHARS} autofocus>\
         <button>Sign</button></form>\n<ul>\n{items}</ul>\n",
        escape_html(greeting)
    )
}

fn escape_html(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::{redis_port, render_page};

    #[test]
    fn redis_port_falls_back_to_the_service_port() {
        let text = |text: &str| Some(text.to_owned());
        assert_eq!(redis_port(text("7000"), text("6380")), 7000);
        assert_eq!(redis_port(text("tcp://10.43.0.9:6380"), text("6380")), 6380);
        assert_eq!(redis_port(None, None), 6379);
    }

    #[test]
    fn page_escapes_greeting_and_entries() {
        let page = render_page("Hello & welcome", &["<script>".to_owned()]);
        assert!(page.contains("<h1>Hello &amp; welcome</h1>"), "{page}");
        assert!(page.contains("<li>&lt;script&gt;</li>"), "{page}");
    }
}
