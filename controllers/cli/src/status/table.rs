//! Aligns cells in columns, within the width of a terminal. Pure.

const GAP: usize = 2;
/// A narrower cell says nothing.
const MIN_WIDTH: usize = 12;

/// Returns the heading and a line for each row. The widest columns are shortened first.
pub(super) fn table<const N: usize>(
    headings: [&str; N],
    cells: impl Iterator<Item = [String; N]>,
    limit: Option<usize>,
) -> Vec<String> {
    table_with_whole_columns(headings, &[], cells, limit)
}

/// The same. The columns with the headings in `whole` are never shortened.
pub(super) fn table_with_whole_columns<const N: usize>(
    headings: [&str; N],
    whole: &[&str],
    cells: impl Iterator<Item = [String; N]>,
    limit: Option<usize>,
) -> Vec<String> {
    let rows = Vec::from_iter(std::iter::once(headings.map(str::to_owned)).chain(cells));
    let mut widths: [usize; N] = std::array::from_fn(|column| {
        let lengths = rows.iter().map(|row| row[column].chars().count());
        lengths.max().unwrap_or(0)
    });
    while limit.is_some_and(|it| widths.iter().sum::<usize>() + GAP * (N - 1) > it)
        && let Some(widest) = (0..N)
            .filter(|column| widths[*column] > MIN_WIDTH && !whole.contains(&headings[*column]))
            .max_by_key(|column| widths[*column])
    {
        widths[widest] -= 1;
    }

    let line = |row: &[String; N]| {
        let cells = row.iter().zip(widths);
        cells
            .map(|(cell, width)| format!("{:1$}", shortened(cell, width), width + GAP))
            .collect()
    };
    rows.iter().map(line).collect()
}

/// Leaves out the middle, because names and images differ most at their ends.
pub(super) fn shortened(text: &str, width: usize) -> String {
    let count = text.chars().count();
    if count <= width {
        return text.to_owned();
    }
    let start = width / 2;
    let end = text.chars().skip(count + start + 1 - width);
    text.chars().take(start).chain(['…']).chain(end).collect()
}
