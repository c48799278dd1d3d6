//! [`ConvertError`] and its path.

use alloc::{
    boxed::Box,
    format,
    string::{String, ToString},
};
use core::fmt::{self, Display};

use serde_core::{
    de::{self, Expected, Unexpected},
    ser,
};

use super::{MAX_DEPTH, structs};
use crate::{AtomRef, DecodeError, Token, Walk};

/// Why a term does not fit a Rust type, or a Rust value has no term:
/// `sizes[3].width: expected an integer, got a binary`.
///
/// The text names keys, variants and structs, but no values, unless the type's own error does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConvertError(Box<Details>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Details {
    path: String,
    message: String,
    decode: Option<DecodeError>,
}

impl ConvertError {
    /// Where the error is, such as `sizes[3].width`. Empty for the outermost value.
    #[must_use]
    pub fn path(&self) -> &str {
        self.0.path.strip_prefix('.').unwrap_or(&self.0.path)
    }

    /// The cause, if the bytes were not a term within the limits.
    #[must_use]
    pub fn decode_error(&self) -> Option<DecodeError> {
        self.0.decode
    }

    #[cold]
    pub(super) fn new(message: impl Display) -> Self {
        Self(Box::new(Details {
            path: String::new(),
            message: message.to_string(),
            decode: None,
        }))
    }

    #[cold]
    pub(super) fn too_deep() -> Self {
        Self::new(format_args!("nested deeper than {MAX_DEPTH} levels"))
    }

    #[cold]
    pub(super) fn expected(expected: impl Display, got: Walk<'_>) -> Self {
        let got = match got.peek() {
            Some(Token::Int(_) | Token::Big(_)) => "an integer",
            Some(Token::Float(_)) => "a float",
            Some(Token::Atom(atom)) if atom == "nil" => "nil",
            Some(Token::Atom(_)) => "an atom",
            Some(Token::Binary(_)) => "a binary",
            Some(Token::Bits(..)) => "a bitstring",
            Some(Token::String(_) | Token::Nil | Token::List(_)) => "a list",
            Some(Token::Tuple(size)) => &format!("a tuple of {size}"),
            Some(Token::Map(_)) => match structs::module(got) {
                Some(module) => &the_struct(module),
                None => "a map",
            },
            Some(Token::Pid(_)) => "a pid",
            Some(Token::Port(_)) => "a port",
            Some(Token::Reference(_)) => "a reference",
            Some(Token::Export(_) | Token::Fun(_)) => "a fun",
            Some(Token::Record(..)) => "a record",
            None => "nothing",
        };
        Self::new(format_args!("expected {expected}, got {got}"))
    }

    /// A variant of an enum of structs is a tuple, or holds no struct.
    #[cold]
    pub(super) fn no_fields(variant: &str) -> Self {
        Self::new(format_args!(
            "the variant {} stands for a struct: give it named fields, or one struct",
            printable(variant)
        ))
    }

    /// Names the struct, if the error is about it as a whole, such as a missing field.
    #[cold]
    pub(super) fn in_struct(mut self, module: AtomRef<'_>) -> Self {
        if self.0.path.is_empty() {
            self.0.message = format!("{} in {}", self.0.message, the_struct(module));
        }
        self
    }

    #[cold]
    pub(super) fn at_index(mut self, index: impl Display) -> Self {
        self.0.path.insert_str(0, &format!("[{index}]"));
        self
    }

    #[cold]
    pub(super) fn at_name(mut self, name: &str) -> Self {
        self.0.path.insert_str(0, &format!(".{}", printable(name)));
        self
    }

    #[cold]
    pub(super) fn at_key(self, key: Option<Token<'_>>) -> Self {
        match key {
            Some(Token::Atom(atom)) => self.at_name(&atom.to_string()),
            Some(Token::Binary(bytes)) => self.at_name(&String::from_utf8_lossy(bytes)),
            Some(Token::Int(value)) => self.at_index(value),
            _ => self.at_index('?'),
        }
    }

    fn unknown(kind: &str, name: &str, known: &[&str]) -> Self {
        let name = printable(name);
        let known = known.join(", ");
        Self::new(format_args!(
            "unknown {kind} `{name}`, expected one of: {known}"
        ))
    }
}

fn the_struct(module: AtomRef<'_>) -> String {
    format!("the struct {}", printable(&module.to_string()))
}

/// A name from a peer, short and without control characters.
fn printable(name: &str) -> String {
    name.chars().take(64).flat_map(char::escape_debug).collect()
}

/// The kind without the value.
fn kind(got: Unexpected<'_>) -> &str {
    match got {
        Unexpected::Bool(_) => "a boolean",
        Unexpected::Unsigned(_) | Unexpected::Signed(_) => "an integer",
        Unexpected::Float(_) => "a float",
        Unexpected::Char(_) | Unexpected::Str(_) => "a text",
        Unexpected::Bytes(_) => "a binary",
        Unexpected::Unit | Unexpected::Option => "nil",
        Unexpected::Seq => "a list or tuple",
        Unexpected::Map => "a map",
        _ => "a term",
    }
}

impl Display for ConvertError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.path() {
            "" => f.write_str(&self.0.message),
            path => write!(f, "{path}: {}", self.0.message),
        }
    }
}

impl core::error::Error for ConvertError {}

impl From<DecodeError> for ConvertError {
    fn from(cause: DecodeError) -> Self {
        let mut error = Self::new(cause);
        error.0.decode = Some(cause);
        error
    }
}

impl ser::Error for ConvertError {
    fn custom<T: Display>(message: T) -> Self {
        Self::new(message)
    }
}

impl de::Error for ConvertError {
    fn custom<T: Display>(message: T) -> Self {
        Self::new(message)
    }

    fn invalid_type(got: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::new(format_args!("expected {expected}, got {}", kind(got)))
    }

    fn invalid_value(got: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::new(format_args!(
            "expected {expected}, got {} that does not fit",
            kind(got)
        ))
    }

    fn unknown_variant(name: &str, known: &'static [&'static str]) -> Self {
        Self::unknown("variant", name, known)
    }

    fn unknown_field(name: &str, known: &'static [&'static str]) -> Self {
        Self::unknown("field", name, known)
    }
}
