//! [`Limits`] of decoding, and its errors.

use crate::{AtomError, ReferenceError};

/// How much memory a peer can make us use. Memory is allocated only for bytes that were received,
/// whatever length they claim. These limits restrict what valid bytes may grow into.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Limits {
    /// How deep terms may nest. Default 10,000. This crate does not recurse, but code that visits a
    /// term may.
    pub depth: usize,
    /// Memory of the decoded term in bytes, without its binaries, which stay in the input. Default
    /// 64 MiB. A finished term never takes more than what is counted (the sizes requested from the
    /// allocator), including the elements of a string, which are created on demand. While it is
    /// being built it can take about twice as much, and some words for each level. A byte of input
    /// counts as at most 45 bytes (a tuple of one element), and a character of a string as 25.
    /// Atoms of a frame's table count as nothing, because the table has them.
    pub size: usize,
    /// Inflated size of a compressed term. Default 64 MiB; 0 refuses compression.
    pub inflated: usize,
}

impl Limits {
    /// For bytes that are already within the caller's limits, or that this crate has encoded.
    pub(crate) const NONE: Self = Self {
        depth: usize::MAX,
        size: usize::MAX,
        inflated: 0,
    };

    /// Sets [`depth`](Self::depth).
    #[must_use]
    pub const fn with_depth(self, depth: usize) -> Self {
        Self { depth, ..self }
    }

    /// Sets [`size`](Self::size).
    #[must_use]
    pub const fn with_size(self, size: usize) -> Self {
        Self { size, ..self }
    }

    /// Sets [`inflated`](Self::inflated).
    #[must_use]
    pub const fn with_inflated(self, inflated: usize) -> Self {
        Self { inflated, ..self }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            depth: 10_000,
            size: 64 << 20,
            inflated: 64 << 20,
        }
    }
}

/// Why bytes are not a term. The sender broke the format, except for the last three errors, which
/// are our limits ([`is_limit`](Self::is_limit)). Don't use a decoder after an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// The bytes end inside the term, or it claims more parts than there are bytes left.
    #[error("the term is cut short")]
    Truncated,
    /// This many bytes follow the term.
    #[error("{0} bytes follow the term")]
    Trailing(usize),
    /// The first byte is not 131.
    #[error("the format version is {0}, not 131")]
    Version(u8),
    /// An unknown tag, or one that is not allowed here: compressed and local terms can't be parts.
    #[error("unknown tag {0}")]
    Tag(u8),
    /// Another term where only an atom, an identifier or a small integer is allowed.
    #[error("a part has the wrong type")]
    Part,
    /// An atom is too long or not UTF-8.
    #[error(transparent)]
    Atom(#[from] AtomError),
    /// The frame has no atom with this index.
    #[error("the frame has no atom {0}")]
    AtomCache(u8),
    /// Not a finite number, or not the text of a number.
    #[error("a float is not a finite number")]
    Float,
    /// The last byte of a bitstring has 1 to 8 bits.
    #[error("a bitstring with {0} bits in its last byte")]
    Bits(u8),
    /// A reference has 1 to 5 words.
    #[error(transparent)]
    Reference(#[from] ReferenceError),
    /// The old forms of identifiers have creations 0 to 3.
    #[error("creation {0} in an old form that ends at 3")]
    Creation(u8),
    /// A map has the same key twice.
    #[error("a map has a key twice")]
    DuplicateKey,
    /// A closure's size field is wrong.
    #[error("the size of a fun is wrong")]
    FunSize,
    /// The compressed stream is damaged, or has another size than it claims.
    #[error("the compressed term is damaged")]
    Compressed,
    /// Nested deeper than [`Limits::depth`].
    #[error("the term is nested deeper than {0}")]
    TooDeep(usize),
    /// Larger than [`Limits::size`].
    #[error("the decoded term is larger than {0} bytes")]
    TooLarge(usize),
    /// Inflates to more than [`Limits::inflated`].
    #[error("the inflated term is larger than {0} bytes")]
    TooInflated(usize),
}

impl DecodeError {
    /// Whether the term may be valid and only exceeds a limit.
    #[must_use]
    pub fn is_limit(&self) -> bool {
        matches!(
            self,
            Self::TooDeep(_) | Self::TooLarge(_) | Self::TooInflated(_)
        )
    }
}
