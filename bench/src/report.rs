//! The results, as Markdown tables for `docs/reference/benchmarks.md`.

use comfy_table::Table;
use comfy_table::presets::ASCII_MARKDOWN;

/// All tables of a run.
#[derive(Default)]
pub(crate) struct Report {
    tables: Vec<(String, Table)>,
}

impl Report {
    /// Starts a new table.
    pub(crate) fn start_table(&mut self, title: &str, headers: &[&str]) {
        let mut table = Table::new();
        table.load_style(ASCII_MARKDOWN).set_header(headers.to_vec());
        self.tables.push((title.to_owned(), table));
    }

    /// Adds a row to the last table. Panics if there is none.
    pub(crate) fn add_row(&mut self, cells: impl IntoIterator<Item = String>) {
        let (_, table) = self.tables.last_mut().expect("a table was started");
        table.add_row(Vec::from_iter(cells));
    }

    /// Adds a row with a cost of Xebec, that of its peer, and their ratio, which is to stay below `goal_ratio`.
    pub(crate) fn add_cost_row(&mut self, title: String, own: f64, peer: f64, goal_ratio: f64) {
        let ratio = own / peer;
        self.add_row([
            title,
            format!("{own:.1}"),
            format!("{peer:.1}"),
            format!("{ratio:.2} (≤ {goal_ratio})"),
            goal_status(ratio, goal_ratio),
        ]);
    }

    /// Prints the last table.
    pub(crate) fn print_last(&self) {
        if let Some((title, table)) = self.tables.last() {
            println!("\n{title}\n\n{table}");
        }
    }
}

/// `met` if the value is below its goal, otherwise by how much it missed.
pub(crate) fn goal_status(value: f64, goal: f64) -> String {
    if value < goal { "met".to_owned() } else { format!("missed by {:.0} %", (value / goal - 1.0) * 100.0) }
}
