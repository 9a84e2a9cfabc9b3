//! `edit`: opens an object in the user's editor and updates it. If the API rejects the text, the editor opens
//! again with the error at the top. Unchanged text changes nothing.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, bail};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_client::ApiError;
use xebec_files::text_file;
use xebec_kinds::resource::Resource;

use crate::manifest::{self, private_dir};
use crate::output::printable::printable_yaml;
use crate::output::{Output, warning};
use crate::session::{Session, reference, without_managed_fields};

const DEFAULT_EDITOR: &str = if cfg!(windows) { "notepad" } else { "vi" };

/// The comment at the top of the edited file.
const EDIT_INSTRUCTIONS: &str = "\
# Please edit the object below. Lines beginning with a '#' will be ignored,
# and an empty file will abort the edit. If an error occurs while saving this file will be
# reopened with the relevant failures.
#
";

/// Arguments of `edit`.
#[derive(Args)]
pub(crate) struct EditArgs {
    /// TYPE NAME or TYPE/NAME
    #[arg(required = true, value_name = "RESOURCE")]
    pub(crate) words: Vec<String>,
}

enum EditOutcome {
    Saved,
    Cancelled,
}

/// Edits each named object.
pub(crate) async fn run(session: &Session, args: &EditArgs, out: &mut Output) -> Result<()> {
    for (resource, name) in session.named_objects(&args.words).await? {
        let object = session.client.get(resource, session.namespace_for(resource), &name).await?;
        let message = match edit_object(session, resource, &object).await? {
            EditOutcome::Saved => format!("{} edited", reference(resource, &name)),
            EditOutcome::Cancelled => "Edit cancelled, no changes made.".to_owned(),
        };
        out.line(message)?;
    }
    Ok(())
}

async fn edit_object(session: &Session, resource: &'static Resource, object: &Object) -> Result<EditOutcome> {
    let original = printable_yaml(&without_managed_fields(object.clone()).into_value());
    let directory = private_dir::create("xctl-edit-")?;
    // An object's name may have characters that Windows forbids in a file's, or that `cmd` interprets.
    let file = format!("{}.yaml", if cfg!(windows) { "object" } else { object.name() });
    let path = directory.path().join(&file);
    let mut text = original.clone();
    let mut refusal: Option<String> = None;
    loop {
        let error_comment = refusal.as_ref().map(|reason| format!("# {reason}\n#\n")).unwrap_or_default();
        std::fs::write(&path, format!("{EDIT_INSTRUCTIONS}{error_comment}{text}"))
            .context("cannot write the temporary file")?;
        open_editor(&path)?;
        let edited =
            std::fs::read(&path).and_then(text_file::decode).context("cannot read the temporary file")?;
        let edited = without_comments(&edited);
        if edited.trim().is_empty() || edited == original {
            return Ok(EditOutcome::Cancelled);
        }
        if edited == text
            && let Some(reason) = refusal
        {
            // Keep the user's text.
            let saved_path = directory.keep().join(file);
            bail!(
                "{}: {reason}; your changes are saved in {}",
                reference(resource, object.name()),
                saved_path.display()
            );
        }
        match update_from_text(session, resource, &edited).await {
            Ok(()) => return Ok(EditOutcome::Saved),
            Err(reason) => refusal = Some(reason.replace('\n', " ").trim().to_owned()),
        }
        text = edited;
    }
}

/// Updates the object from the edited text.
///
/// # Errors
/// The text is invalid, or the API rejects it.
async fn update_from_text(session: &Session, resource: &'static Resource, text: &str) -> Result<(), String> {
    let parsed = manifest::parse_value(text, Some(resource))?;
    for field in &parsed.duplicates {
        warning(&format!("{field} appears twice: the last value is used"));
    }
    let xebec_json::Value::Object(map) = parsed.value else { return Err("expected an object".to_owned()) };
    let object = Object::from_map(map);
    session.client.update(resource, &object).await.map(drop).map_err(|error: ApiError| error.to_string())
}

fn without_comments(text: &str) -> String {
    let lines = text.split_inclusive('\n').skip_while(|line| line.starts_with('#') || line.trim().is_empty());
    lines.collect()
}

fn open_editor(path: &Path) -> Result<()> {
    let editor = editor();
    let status = editor_command(&editor, path).status();
    let status =
        status.with_context(|| format!("cannot run the editor {editor:?}: set $EDITOR to another one"))?;
    if !status.success() {
        bail!("the editor {editor:?} failed with {status}: nothing was changed");
    }
    Ok(())
}

#[cfg(unix)]
fn editor_command(editor: &str, path: &Path) -> Command {
    let mut words = editor.split_whitespace();
    let mut command = Command::new(words.next().unwrap_or(DEFAULT_EDITOR));
    command.args(words).arg(path);
    command
}

/// Runs the editor through `cmd`, which understands a quoted path with spaces, and finds scripts such as `code.cmd`.
#[cfg(windows)]
fn editor_command(editor: &str, path: &Path) -> Command {
    use std::os::windows::process::CommandExt as _;

    let mut command = Command::new("cmd");
    // Without this variable, `cmd` prefers a program in the working folder to one in `PATH`.
    command.env("NoDefaultCurrentDirectoryInExePath", "1");
    command.raw_arg(format!(r#"/d /s /c "{editor} "{}"""#, path.display()));
    command
}

#[allow(clippy::disallowed_methods, reason = "the environment selects the editor")]
fn editor() -> String {
    let set = ["KUBE_EDITOR", "VISUAL", "EDITOR"].into_iter().find_map(|name| std::env::var(name).ok());
    set.filter(|editor| !editor.trim().is_empty()).unwrap_or_else(|| DEFAULT_EDITOR.to_owned())
}
