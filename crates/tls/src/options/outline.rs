//! Finds the names of options in a file that is no plain term.

/// An option file with blanks in place of its comments and quoted texts.
pub(super) struct Outline(String);

impl Outline {
    pub(super) fn of(text: &str) -> Self {
        let (mut closer, mut is_escaped) = (None, false);
        let blanked = text.trim_start_matches('\u{feff}').chars().map(|c| {
            match (closer, c) {
                _ if is_escaped => is_escaped = false,
                (None, '"' | '\'') => closer = Some(c),
                (None, '%') => closer = Some('\n'),
                (None, '$') | (Some('"' | '\''), '\\') => is_escaped = true,
                (None, _) => return c,
                (Some(_), _) => closer = closer.filter(|it| *it != c),
            }
            if c == '\n' { c } else { ' ' }
        });
        Self(blanked.collect())
    }

    pub(super) fn words(&self) -> impl Iterator<Item = &str> {
        words(&self.0)
    }

    /// The option around this position, which is counted from 1.
    pub(super) fn option_at(&self, line: usize, column: usize) -> Option<&str> {
        let lines = self.0.split_inclusive('\n').take(line.saturating_sub(1));
        let before = lines.flat_map(str::chars).count() + column.saturating_sub(1);
        let mut open = Vec::new();
        for (at, c) in self.0.char_indices().take(before) {
            if c == '{' {
                open.push(at + 1);
            } else if c == '}' {
                open.pop();
            }
        }
        // The outer tuple is the section.
        let name = words(self.0.get(*open.get(1)?..)?.trim_start()).next();
        name.filter(|it| !it.is_empty())
    }
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|c: char| !c.is_alphanumeric() && c != '_')
}
