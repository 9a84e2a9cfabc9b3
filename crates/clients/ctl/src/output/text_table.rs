//! Formats tables as kubectl does: columns separated by three spaces, without lines. Colors show the state
//! and never change the text.

use owo_colors::{OwoColorize as _, Style};
use xebec_why::condition_health;

use crate::output::printable::printable_cell;

/// Formats the rows of a table, below the headers if there are any. A cell shows only its first line.
pub(crate) fn format_rows(headers: &[&str], rows: &[Vec<String>]) -> Vec<String> {
    TextTable::default().format_rows(headers, rows)
}

/// A table that is printed in parts. Its columns never shrink, so later rows align with earlier ones.
#[derive(Default)]
pub(crate) struct TextTable {
    widths: Vec<usize>,
}

impl TextTable {
    /// Formats the next rows; see [`format_rows`].
    pub(crate) fn format_rows(&mut self, headers: &[&str], rows: &[Vec<String>]) -> Vec<String> {
        let headers: Vec<String> = headers.iter().map(|header| printable_cell(header).into_owned()).collect();
        let cells = |row: &Vec<String>| row.iter().map(|text| printable_cell(text).into_owned()).collect();
        let rows: Vec<Vec<String>> = rows.iter().map(cells).collect();
        for row in std::iter::once(&headers).chain(&rows) {
            self.widths.resize(self.widths.len().max(row.len()), 0);
            for (width, cell) in self.widths.iter_mut().zip(row) {
                *width = (*width).max(cell.chars().count());
            }
        }
        let mut lines = Vec::new();
        if !headers.is_empty() {
            lines.push(format_row(&self.widths, &headers, |_| Style::new().bold()));
        }
        lines.extend(
            rows.iter().map(|row| format_row(&self.widths, row, |index| cell_style(&headers, row, index))),
        );
        lines
    }
}

fn format_row(widths: &[usize], cells: &[String], style: impl Fn(usize) -> Style) -> String {
    let mut line = String::new();
    for (index, (cell, width)) in cells.iter().zip(widths).enumerate() {
        line.push_str(&cell.style(style(index)).to_string());
        if index + 1 < cells.len() {
            line.push_str(&" ".repeat(width - cell.chars().count() + 3));
        }
    }
    line
}

/// Columns whose values are colored by state.
const STATE_COLUMNS: &[&str] = &["STATUS", "PHASE", "CONDITION", "TYPE", "REACHABLE"];

fn cell_style(headers: &[String], row: &[String], index: usize) -> Style {
    let header = headers.get(index).map(String::as_str);
    if !header.is_some_and(|header| STATE_COLUMNS.contains(&header)) {
        return Style::new();
    }
    let cell = row[index].as_str();
    // In a table of conditions, the condition type decides whether a status is good.
    if let [kind, status, ..] = headers
        && (kind.as_str(), status.as_str()) == ("TYPE", "STATUS")
    {
        if index != 1 {
            return Style::new();
        }
        return match condition_health::is_good(&row[0], cell) {
            Some(true) => Style::new().green(),
            Some(false) => Style::new().red(),
            None => Style::new(),
        };
    }
    match cell.split([',', ' ']).next().unwrap_or_default() {
        "Running" | "Ready" | "Active" | "Bound" | "Completed" | "Complete" | "Succeeded" | "yes" => {
            Style::new().green()
        }
        "Pending" | "ContainerCreating" | "PodInitializing" | "Terminating" | "Warning" => {
            Style::new().yellow()
        }
        "Error" | "CrashLoopBackOff" | "Failed" | "NotReady" | "ImagePullBackOff" | "ErrImagePull"
        | "Unknown" | "Evicted" | "OOMKilled" | "ErrImageNeverPull" | "no" => Style::new().red(),
        _ => Style::new(),
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn plain(lines: &[String]) -> String {
        anstream::adapter::strip_str(&lines.join("\n")).to_string()
    }

    #[test]
    fn later_rows_align_with_earlier_ones() {
        let row = |name: &str, status: &str| vec![vec![name.to_owned(), status.to_owned(), "5s".to_owned()]];
        let mut table = TextTable::default();
        let headers = ["NAME", "STATUS", "AGE"];
        let mut all = table.format_rows(&headers, &row("web-66f7d84b7d-2vsl8", "Pending"));
        all.extend(table.format_rows(&headers, &row("web", "ContainerCreating")).split_off(1));
        all.extend(table.format_rows(&headers, &row("web-66f7d84b7d-2vsl8", "Running")).split_off(1));
        expect![[r"
            NAME                   STATUS    AGE
            web-66f7d84b7d-2vsl8   Pending   5s
            web                    ContainerCreating   5s
            web-66f7d84b7d-2vsl8   Running             5s"]]
        .assert_eq(&plain(&all));
    }

    #[test]
    fn cells_are_escaped_and_have_one_line() {
        let rows = vec![vec!["\u{1b}[31mred".to_owned(), "a\nb".to_owned(), "x".to_owned()]];
        assert_eq!(plain(&format_rows(&[], &rows)), "^[[31mred   a...   x");
    }

    #[test]
    fn conditions_are_colored_by_their_meaning() {
        let rows = [["Ready", "False"], ["MemoryPressure", "False"], ["Odd", "False"]];
        let rows: Vec<Vec<String>> = rows.iter().map(|row| row.map(str::to_owned).to_vec()).collect();
        let lines = format_rows(&["TYPE", "STATUS"], &rows);
        assert!(lines[1].starts_with("Ready ") && lines[1].contains("\u{1b}[31mFalse"), "{lines:?}");
        assert!(lines[2].contains("\u{1b}[32mFalse") && lines[3].ends_with(" False"), "{lines:?}");
    }

    #[test]
    fn columns_are_aligned() {
        let rows = vec![
            vec!["web-1".to_owned(), "Running".to_owned(), "5s".to_owned()],
            vec!["größer".to_owned(), "Error".to_owned(), String::new()],
        ];
        let lines = format_rows(&["NAME", "STATUS", "AGE"], &rows);
        expect![[r"
            NAME     STATUS    AGE
            web-1    Running   5s
            größer   Error     "]]
        .assert_eq(&plain(&lines));
        assert!(lines[1].contains("\u{1b}[32mRunning"), "{:?}", lines[1]);
    }
}
