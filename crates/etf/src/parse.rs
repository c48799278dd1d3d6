//! Reads terms from text in Erlang's syntax, as `file:consult/1` does.

mod scan;

use alloc::{format, string::String, vec::Vec};
use core::str::FromStr;

use self::scan::Scanner;
use crate::{Limits, Map, Term, term::Repr};

/// The terms in a string, each followed by a dot, as in a file for `file:consult/1`.
///
/// Nothing is evaluated. A byte order mark at the start is skipped. After an error no more terms
/// follow.
///
/// ```
/// use trunkline_etf::{Consult, Term, atom};
/// let mut terms = Consult::new("% ports\n{http, 80}.\n{https, 16#1bb}.\noops");
/// assert_eq!(terms.next(), Some(Ok(Term::tuple([atom!("http").into(), Term::from(80)]))));
/// assert_eq!(terms.next().unwrap()?.to_string(), "{https,443}");
/// let error = terms.next().unwrap().unwrap_err();
/// assert_eq!(error.to_string(), "line 4, column 5: no dot ends the term");
/// # Ok::<(), trunkline_etf::ParseError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Consult<'a> {
    scanner: Scanner<'a>,
    begin: usize,
}

impl<'a> Consult<'a> {
    /// The terms of `text`.
    #[must_use]
    pub fn new(text: &'a str) -> Self {
        Self {
            scanner: Scanner::new(text),
            begin: 0,
        }
    }

    /// An error at the start of the last term, for a caller that expects another one.
    #[must_use]
    pub fn error(&self, what: &str) -> ParseError {
        self.scanner.error_at(self.begin, what)
    }
}

impl Iterator for Consult<'_> {
    type Item = Result<Term, ParseError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.scanner.blanks();
        self.scanner.peek()?;
        self.begin = self.scanner.at;
        let term = term(&mut self.scanner);
        let term = term.and_then(|term| self.scanner.dot().map(|()| term));
        if term.is_err() {
            self.scanner.at = usize::MAX;
        }
        Some(term)
    }
}

/// One term. The dot at its end is optional.
///
/// Reads what `Display` prints. Pids, ports, references, closures, records and opaque terms have no
/// syntax in Erlang.
impl FromStr for Term {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let mut scanner = Scanner::new(text);
        let term = term(&mut scanner)?;
        scanner.blanks();
        scanner.eat(".");
        scanner.blanks();
        match scanner.peek() {
            None => Ok(term),
            Some(_) => Err(scanner.expected("the end")),
        }
    }
}

/// Why a string is not a term.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {what}")]
#[non_exhaustive]
pub struct ParseError {
    /// Counted from 1.
    pub line: usize,
    /// Counted in characters, from 1.
    pub column: usize,
    what: String,
}

/// A container that is not closed yet.
struct Open {
    kind: Kind,
    items: Vec<Term>,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    List,
    /// A list after its `|`.
    Tail,
    Tuple,
    Map,
}

impl Open {
    fn close(&self) -> &'static str {
        match self.kind {
            Kind::List | Kind::Tail => "]",
            Kind::Tuple | Kind::Map => "}",
        }
    }

    /// Reads what follows an item. Returns whether the container ends there.
    fn ends(&mut self, scanner: &mut Scanner<'_>) -> Result<bool, ParseError> {
        scanner.blanks();
        if self.kind == Kind::Map && !self.items.len().is_multiple_of(2) {
            return scanner.need("=>").map(|()| false);
        }
        if scanner.eat(self.close()) {
            return Ok(true);
        }
        let comma = match self.kind {
            Kind::Tail => "",
            Kind::List if scanner.eat("|") => {
                self.kind = Kind::Tail;
                return Ok(false);
            }
            _ if scanner.eat(",") => return Ok(false),
            _ => "a comma or ",
        };
        Err(scanner.expected(&format!("{comma}{}", self.close())))
    }

    fn finish(mut self) -> Term {
        match self.kind {
            Kind::List => Term::list(self.items),
            Kind::Tail => {
                let tail = self.items.pop().unwrap_or_default();
                Term::list_with_tail(self.items, tail)
            }
            Kind::Tuple => Term::tuple(self.items),
            Kind::Map => Term(Repr::Map(Map::last_wins(self.items))),
        }
    }
}

fn term(scanner: &mut Scanner<'_>) -> Result<Term, ParseError> {
    let depth = Limits::default().depth;
    let mut open: Vec<Open> = Vec::new();

    loop {
        scanner.blanks();
        let kind = match scanner.peek() {
            Some('[') => Some(Kind::List),
            Some('{') => Some(Kind::Tuple),
            Some('#') => Some(Kind::Map),
            _ => None,
        };
        let mut done = if let Some(kind) = kind {
            if open.len() >= depth {
                return Err(scanner.error(&format!("terms nest deeper than {depth}")));
            }
            scanner.next();
            if kind == Kind::Map {
                scanner.need("{")?;
            }

            let items = Vec::new();
            let new = Open { kind, items };
            scanner.blanks();
            if !scanner.eat(new.close()) {
                open.push(new);
                continue;
            }
            new.finish()
        } else {
            scanner.leaf()?
        };

        loop {
            let Some(mut container) = open.pop() else {
                return Ok(done);
            };
            container.items.push(done);
            if !container.ends(scanner)? {
                open.push(container);
                break;
            }
            done = container.finish();
        }
    }
}
