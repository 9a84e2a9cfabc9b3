//! Keeps `docs/reference/commands.md` equal to the definitions of the command lines. With `UPDATE_EXPECT=1`, the
//! test writes that page.

use clap::{Arg, Command, CommandFactory as _};
use expect_test::expect_file;

use crate::XebecCommand;

const INTRODUCTION: &str = "# Commands

[`xebec`](#xebec) runs the cluster's processes and manages its own host. [`xctl`](#xctl) is the client. This page is generated from
their definitions. `--help` and the man pages say the same, and `xctl COMMAND --help` adds examples.
";

#[test]
fn the_manual_describes_every_command() {
    let mut page = INTRODUCTION.to_owned();
    for program in [XebecCommand::command(), xebec_ctl::command()] {
        describe(&mut page, &program, program.get_name());
    }
    expect_file!["../../../../docs/reference/commands.md"].assert_eq(&page);
}

/// Appends a command and those below it. Global options stand only at the command that defines them.
fn describe(page: &mut String, command: &Command, name: &str) {
    let level = if name.contains(' ') { "###" } else { "##" };
    let about = command.get_long_about().or(command.get_about()).expect("every command has a description");
    page.push_str(&format!("\n{level} {name}\n\n{}.\n", escape(about.to_string().trim_end_matches('.'))));
    let rows: String = command.get_arguments().filter(|arg| !arg.is_hide_set()).map(format_row).collect();
    if !rows.is_empty() {
        page.push_str(&format!("\n| argument | meaning |\n|---|---|\n{rows}"));
    }
    for child in command.get_subcommands().filter(|child| !child.is_hide_set()) {
        describe(page, child, &format!("{name} {}", child.get_name()));
    }
}

fn format_row(arg: &Arg) -> String {
    let flags = [arg.get_short().map(|it| format!("-{it}")), arg.get_long().map(|it| format!("--{it}"))];
    let mut usage = flags.into_iter().flatten().collect::<Vec<_>>().join(", ");
    let help = arg.get_help().unwrap_or_else(|| panic!("{} has no description", arg.get_id())).to_string();
    let mut sentences = vec![help.trim_end_matches('.').to_owned()];
    if arg.get_action().takes_values() {
        let name = arg.get_value_names().map_or(arg.get_id().as_str(), |names| names[0].as_str());
        usage.push_str(&format!(" {}", name.to_uppercase()));
        let values = arg.get_possible_values();
        let values =
            values.iter().filter(|value| !value.is_hide_set()).map(|value| value.get_name().to_owned());
        let defaults = arg.get_default_values().iter().map(|value| value.display().to_string());
        sentences.extend([list("Values", values), list("Default", defaults)].into_iter().flatten());
    }
    if arg.is_required_set() {
        sentences.push("Required".to_owned());
    }
    format!("| `{}` | {} |\n", usage.trim_start(), escape(&sentences.join(". ")).replace('|', "\\|"))
}

fn list(label: &str, values: impl Iterator<Item = String>) -> Option<String> {
    let values: Vec<String> = values.filter(|it| !it.is_empty()).map(|it| format!("`{it}`")).collect();
    (!values.is_empty()).then(|| format!("{label}: {}", values.join(", ")))
}

/// Keeps Markdown from reading a help text as markup.
fn escape(text: &str) -> String {
    let escape_outside_code = |(index, part): (usize, &str)| match index % 2 {
        0 => part.replace('<', "\\<").replace('*', "\\*"),
        _ => part.to_owned(),
    };
    text.split('`').enumerate().map(escape_outside_code).collect::<Vec<_>>().join("`")
}
