//! `ui`: serves the web page on loopback, and opens the browser.

use std::process::Stdio;

use anyhow::{Context as _, Result};
use clap::Args;
use tempfile::TempDir;
use tokio::process::Command;
use xebec_page::ServedPage;

use crate::manifest::private_dir;
use crate::output::Output;
use crate::session::Session;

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
    let ServedPage { mut links, server } = xebec_page::serve(session.clone(), port)
        .with_context(|| format!("cannot listen on port {port}: choose another --port"))?;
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
        served = server => Ok(served?),
        interrupted = tokio::signal::ctrl_c() => Ok(interrupted?),
        failed = print_links => failed,
    }
}

/// Opens the link through a private file that redirects to it, because every user of a host can read the arguments
/// of a program. The file lasts as long as the returned folder.
fn open_browser(link: &str) -> Result<TempDir> {
    let folder = private_dir::create("xctl-ui-")?;
    let page = folder.path().join("open.html");
    std::fs::write(&page, format!(r#"<meta http-equiv="refresh" content="0;url={link}">"#))?;
    let mut opener = Command::new(std::env::var_os("BROWSER").unwrap_or_else(|| FILE_OPENER.into()));
    // Ctrl-C must not end the browser too.
    #[cfg(unix)]
    opener.process_group(0);
    opener.arg(page).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    opener.spawn().context("cannot start a browser")?;
    Ok(folder)
}
