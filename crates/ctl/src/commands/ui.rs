//! `ui`: serves the web page on loopback, and opens the browser.

use std::net::Ipv4Addr;
use std::process::Stdio;

use anyhow::{Context as _, Result};
use axum::serve::ListenerExt as _;
use clap::Args;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::process::Command;

use crate::manifest::private_dir;
use crate::output::Output;
use crate::session::Session;
use crate::ui::server;

/// The system's program that opens a file in its default application.
const FILE_OPENER: &str = if cfg!(windows) {
    "explorer"
} else if cfg!(target_os = "macos") {
    "open"
} else {
    "xdg-open"
};

/// The arguments of `ui`.
#[derive(Args)]
pub(crate) struct UiArgs {
    /// The port on 127.0.0.1 (default: a free one)
    #[arg(long)]
    port: Option<u16>,
    /// Only print the link
    #[arg(long)]
    no_browser: bool,
}

/// Serves until it is interrupted.
pub(crate) async fn run(session: &Session, args: &UiArgs, out: &mut Output) -> Result<()> {
    session.client.discover().await?;
    let port = args.port.unwrap_or(0);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
    let listener =
        listener.with_context(|| format!("cannot listen on port {port}: choose another --port"))?;
    let (router, mut links) = server::router(session.clone(), listener.local_addr()?.port());
    // Otherwise a small frame waits for the answer to the one before it.
    let listener = listener.tap_io(|stream| drop(stream.set_nodelay(true)));
    let first = links.borrow().clone();
    out.note("This link works once. Ctrl-C ends the page.")?;
    out.line(&first)?;
    let has_screen = cfg!(any(windows, target_os = "macos"))
        || ["DISPLAY", "WAYLAND_DISPLAY", "BROWSER"].iter().any(|name| std::env::var_os(name).is_some());
    let opened = (has_screen && !args.no_browser).then(|| open_browser(&first));
    if let Some(Err(error)) = &opened {
        out.note(format!("Open it yourself: {error:#}"))?;
    }
    let print_links = async {
        loop {
            links.changed().await?;
            out.note("A browser has used it. For another one:")?;
            out.line(&*links.borrow())?;
        }
    };
    tokio::select! {
        served = axum::serve(listener, router).into_future() => Ok(served?),
        interrupted = tokio::signal::ctrl_c() => Ok(interrupted?),
        failed = print_links => failed,
    }
}

/// Every user of a host can read the arguments of a program, so the link goes through a private file.
fn open_browser(link: &str) -> Result<TempDir> {
    let folder = private_dir::create("xctl-ui-")?;
    let page = folder.path().join("open.html");
    std::fs::write(
        &page,
        maud::html! { meta http-equiv="refresh" content={"0;url=" (link)}; }.into_string(),
    )?;
    let mut opener = Command::new(std::env::var_os("BROWSER").unwrap_or_else(|| FILE_OPENER.into()));
    // Ctrl-C must not end the browser too.
    #[cfg(unix)]
    opener.process_group(0);
    opener.arg(page).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    opener.spawn().context("cannot start a browser")?;
    Ok(folder)
}
