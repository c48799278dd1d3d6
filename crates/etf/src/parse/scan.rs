//! The tokens of Erlang's syntax, as in `erl_scan`.

use alloc::{format, string::String, vec, vec::Vec};

use super::ParseError;
use crate::{
    Atom, Export, Term,
    big::magnitude_of,
    print::{RESERVED, is_name, is_small},
};

type Result<T> = core::result::Result<T, ParseError>;

#[derive(Clone, Debug)]
pub(super) struct Scanner<'a> {
    text: &'a str,
    /// The position of the next byte of `text`; beyond its end after an error.
    pub(super) at: usize,
}

impl<'a> Scanner<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        Self { text, at: 0 }
    }

    fn rest(&self) -> &'a str {
        self.text.get(self.at..).unwrap_or_default()
    }

    pub(super) fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }

    pub(super) fn next(&mut self) -> Option<char> {
        let next = self.peek()?;
        self.at = self.at.saturating_add(next.len_utf8());
        Some(next)
    }

    pub(super) fn eat(&mut self, word: &str) -> bool {
        let found = self.rest().starts_with(word);
        if found {
            self.at = self.at.saturating_add(word.len());
        }
        found
    }

    pub(super) fn need(&mut self, word: &str) -> Result<()> {
        self.blanks();
        if self.eat(word) {
            Ok(())
        } else {
            Err(self.expected(word))
        }
    }

    /// Takes at most `most` characters that match `wanted`.
    fn take(&mut self, most: usize, wanted: impl Fn(char) -> bool) -> &'a str {
        let rest = self.rest();
        let taken = rest.chars().take(most).take_while(|c| wanted(*c));
        let length = taken.map(char::len_utf8).sum();
        self.at = self.at.saturating_add(length);
        rest.get(..length).unwrap_or_default()
    }

    /// Skips white space and comments.
    pub(super) fn blanks(&mut self) {
        while self.peek().is_some_and(is_blank) {
            if self.next() == Some('%') {
                self.take(usize::MAX, |c| c != '\n');
            }
        }
    }

    /// Reads the dot that ends a term, and checks what follows it.
    pub(super) fn dot(&mut self) -> Result<()> {
        let end = self.at;
        self.blanks();
        if self.eat(".") && self.peek().is_none_or(is_blank) {
            return Ok(());
        }
        Err(self.error_at(end, "no dot ends the term"))
    }

    /// A term without parts.
    pub(super) fn leaf(&mut self) -> Result<Term> {
        let begin = self.at;
        match self.peek() {
            Some('"') => Ok(Term::string(&self.string()?)),
            Some('<') => self.binary(),
            Some('$' | '0'..='9' | '-' | '+') => self.number(),
            Some('A'..='Z' | '_') => Err(self.error("a variable: only terms are read here")),
            _ if self.keyword("fun") => self.fun(),
            _ => {
                let atom = self.atom("a term")?;
                let mut after = self.clone();
                after.blanks();
                if matches!(after.peek(), Some(':' | '(')) {
                    return Err(self.error_at(begin, "a call: only terms are read here"));
                }
                Ok(atom.into())
            }
        }
    }

    fn keyword(&mut self, word: &str) -> bool {
        let rest = self.rest().strip_prefix(word);
        rest.is_some_and(|rest| !rest.starts_with(is_name)) && self.eat(word)
    }

    fn atom(&mut self, wanted: &str) -> Result<Atom> {
        self.blanks();
        let begin = self.at;
        let text = match self.peek() {
            Some('\'') => self.quoted()?,
            Some(c) if is_small(c) => {
                let word = self.take(usize::MAX, is_name);
                self.ends_word(begin)?;
                if RESERVED.contains(&word) {
                    let what = format!("{word} is a reserved word: write '{word}'");
                    return Err(self.error_at(begin, &what));
                }
                word.into()
            }
            _ => return Err(self.expected(wanted)),
        };
        Atom::new(&text).map_err(|why| self.error_at(begin, &format!("{why}")))
    }

    /// Refuses `web-1`, `host.example.org`, `tlsv1.2` and `10.0.0.1`, which are several tokens in
    /// Erlang. The error does not repeat the text, which may be a password.
    fn ends_word(&self, begin: usize) -> Result<()> {
        let rest = self.rest();
        let rest = rest.strip_prefix(['-', '.']).unwrap_or(rest);
        if rest.starts_with(is_name) {
            return Err(self.error_at(begin, "a name with - or . needs quotes: 'a-1.b'"));
        }
        Ok(())
    }

    /// `module:name/arity`.
    fn fun(&mut self) -> Result<Term> {
        const WANTED: &str = "module:name/arity";
        self.blanks();
        let module = self.atom(WANTED)?;
        self.need(":")?;
        let function = self.atom(WANTED)?;
        self.need("/")?;
        self.blanks();
        let arity = self.digits(10)?.parse();
        let arity = arity.map_err(|_| self.error("an arity is at most 255"))?;
        Ok(Term::from(Export {
            module,
            function,
            arity,
        }))
    }

    /// `"text"`. Successive strings are joined.
    fn string(&mut self) -> Result<String> {
        let mut text = String::new();
        loop {
            if self.rest().starts_with("\"\"\"") {
                return Err(self.error("three quotes: OTP 27 reads them otherwise than OTP 26"));
            }
            text.push_str(&self.quoted()?);
            let end = self.at;
            self.blanks();
            if self.peek() != Some('"') {
                self.at = end;
                return Ok(text);
            }
        }
    }

    /// Reads up to the closing quote.
    fn quoted(&mut self) -> Result<String> {
        let begin = self.at;
        let quote = self.next();
        let mut text = String::new();
        loop {
            match self.next() {
                None => return Err(self.error_at(begin, "the quote is not closed")),
                end if end == quote => return Ok(text),
                Some('\\') => text.push(self.escape()?),
                Some(c) => text.push(c),
            }
        }
    }

    /// Reads what follows a backslash.
    fn escape(&mut self) -> Result<char> {
        let begin = self.at;
        let octal = self.take(3, |c| c.is_digit(8));
        let (digits, base) = if !octal.is_empty() {
            (octal, 8)
        } else if self.eat("x{") {
            let digits = self.take(usize::MAX, |c| c.is_ascii_hexdigit());
            self.need("}")?;
            (digits, 16)
        } else if self.eat("x") {
            let digits = self.take(2, |c| c.is_ascii_hexdigit());
            (if digits.len() == 2 { digits } else { "" }, 16)
        } else {
            return Ok(match self.next() {
                Some('b') => '\x08',
                Some('d') => '\x7f',
                Some('e') => '\x1b',
                Some('f') => '\x0c',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('s') => ' ',
                Some('t') => '\t',
                Some('v') => '\x0b',
                Some('^') => match self.next() {
                    Some(c @ ' '..='~') => char::from(c as u8 & 31),
                    _ => return Err(self.error_at(begin, "an unknown escape")),
                },
                Some(c) => c,
                None => return Err(self.expected("a character")),
            });
        };

        let code = u32::from_str_radix(digits, base);
        let character = code.ok().and_then(char::from_u32);
        character.ok_or_else(|| self.error_at(begin, "no character has this code"))
    }

    /// An integer, a float or a character.
    fn number(&mut self) -> Result<Term> {
        let negative = self.eat("-");
        if !negative {
            self.eat("+");
        }
        self.blanks();

        if self.eat("$") {
            let code = match self.next() {
                Some('\\') => self.escape()?,
                Some(c) => c,
                None => return Err(self.expected("a character")),
            };
            return Ok(Term::integer(negative, &u32::from(code).to_le_bytes()));
        }

        let begin = self.at;
        let digits = self.digits(10)?;
        let mut after = self.rest().chars();
        let magnitude = match (after.next(), after.next()) {
            (Some('.'), Some('0'..='9')) => {
                let value = self.float(&digits)?;
                self.ends_word(begin)?;
                let value = Term::float(if negative { -value } else { value });
                return value.ok_or_else(|| self.error_at(begin, "larger than any float"));
            }
            (Some('#'), _) => {
                let base = digits.parse().ok().filter(|base| (2..=36).contains(base));
                let base = base.ok_or_else(|| self.error_at(begin, "a base is 2 to 36"))?;
                self.next();
                magnitude_of(&self.digits(base)?, base)
            }
            _ => magnitude_of(&digits, 10),
        };

        self.ends_word(begin)?;
        Ok(Term::integer(negative, &magnitude))
    }

    /// A float from its dot on; infinite if it is too large.
    fn float(&mut self, whole: &str) -> Result<f64> {
        self.next();
        let mut text = format!("{whole}.{}", self.digits(10)?);
        if self.eat("e") || self.eat("E") {
            text.push('e');
            text.push_str(self.take(1, |c| matches!(c, '+' | '-')));
            text.push_str(&self.digits(10)?);
        }
        text.parse().map_err(|_| self.error("no float"))
    }

    /// Digits, with single `_` between them.
    fn digits(&mut self, base: u32) -> Result<String> {
        let mut digits = String::new();
        loop {
            let more = self.take(usize::MAX, |c| c.is_digit(base));
            if more.is_empty() {
                return Err(self.expected("a digit"));
            }
            digits.push_str(more);
            if !self.eat("_") {
                return Ok(digits);
            }
        }
    }

    /// `<<"text", 1, 2:4, $\n>>`.
    fn binary(&mut self) -> Result<Term> {
        let mut bits = Vec::new();
        self.need("<<")?;
        self.blanks();
        let mut ended = self.eat(">>");
        while !ended {
            self.segment(&mut bits)?;
            self.blanks();
            ended = self.eat(">>");
            if !ended && !self.eat(",") {
                return Err(self.expected("a comma or >>"));
            }
            self.blanks();
        }
        let count = bits.len();
        bits.resize(count.next_multiple_of(8), false);
        let byte = |bits: &[bool]| bits.iter().fold(0, |byte, bit| byte << 1 | u8::from(*bit));
        let bytes: Vec<u8> = bits.chunks(8).map(byte).collect();
        let term = Term::bitstring(&bytes.into(), count);
        term.ok_or_else(|| self.error("the binary is too large"))
    }

    fn segment(&mut self, bits: &mut Vec<bool>) -> Result<()> {
        let begin = self.at;
        let mut values: Vec<i64> = if self.peek() == Some('"') {
            let text = self.string()?;
            text.chars().map(|c| u32::from(c).into()).collect()
        } else {
            let value = self.number()?.as_i64();
            let wanted = "only texts and integers of up to 64 bits are read in a binary";
            vec![value.ok_or_else(|| self.error_at(begin, wanted))?]
        };
        let mut size = 8;
        self.blanks();
        if self.eat("/") {
            self.need("utf8")?;
            let character = |value: &i64| char::from_u32(u32::try_from(*value).ok()?);
            let text: Option<String> = values.iter().map(character).collect();
            let text = text.ok_or_else(|| self.error_at(begin, "no character has this code"))?;
            values = text.bytes().map(i64::from).collect();
        } else if self.eat(":") {
            size = self.digits(10)?.parse().unwrap_or(u32::MAX);
            if size > 64 {
                return Err(self.error("a size of more than 64 bits"));
            }
        }
        for value in values {
            bits.extend((0..size).rev().map(|bit| value.wrapping_shr(bit) & 1 == 1));
        }
        Ok(())
    }

    pub(super) fn error(&self, what: &str) -> ParseError {
        self.error_at(self.at, what)
    }

    pub(super) fn error_at(&self, at: usize, what: &str) -> ParseError {
        let before = self.text.get(..at).unwrap_or(self.text);
        let line = before.rsplit('\n').next().unwrap_or_default();
        ParseError {
            line: before.split('\n').count(),
            column: line.chars().count().saturating_add(1),
            what: what.into(),
        }
    }

    pub(super) fn expected(&self, wanted: &str) -> ParseError {
        self.error(&match self.peek() {
            Some(c @ '\u{2018}'..='\u{201f}') => {
                format!("{c} is a typographic quote: write ' or \"")
            }
            Some(c) => format!("{c:?} where {wanted} should be"),
            None => format!("the end where {wanted} should be"),
        })
    }
}

const fn is_blank(c: char) -> bool {
    matches!(c, '\0'..=' ' | '\u{80}'..='\u{a0}' | '%')
}
