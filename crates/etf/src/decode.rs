//! Decoding.

mod far;
mod inflate;
mod leaf;
mod near;
mod short_forms;
mod source;

use bytes::Bytes;
use triomphe::Arc;

use self::source::Source;
use crate::{
    Atom, DecodeError, Limits, Term,
    fields::{self, OVERHEAD},
    input::Input,
    tag,
    term::Repr,
};

impl Term {
    /// Decodes the output of `term_to_binary`: the version byte 131, one term that may be
    /// compressed, and nothing else.
    ///
    /// Binaries are slices of `bytes`, not copies.
    ///
    /// # Errors
    /// When the bytes are no term, or one beyond the limits.
    pub fn decode(bytes: &Bytes, limits: &Limits) -> Result<Self, DecodeError> {
        let (term, used) = Self::decode_prefix(bytes, limits)?;
        match bytes.len().saturating_sub(used) {
            0 => Ok(term),
            more => Err(DecodeError::Trailing(more)),
        }
    }

    /// As [`decode`](Self::decode), but more bytes may follow. Also returns the length of the term.
    ///
    /// # Errors
    /// When the bytes do not begin with a term, or with one beyond the limits.
    pub fn decode_prefix(bytes: &Bytes, limits: &Limits) -> Result<(Self, usize), DecodeError> {
        let mut decoder = Decoder::new(bytes.clone(), limits);
        let term = decoder.versioned()?;
        Ok((term, decoder.used()))
    }
}

/// Decodes successive terms in the form of distribution frames.
///
/// ```
/// use trunkline_etf::{Decoder, Limits, atom};
/// let frame = bytes::Bytes::from_static(&[104, 2, 82, 0, 97, 7, 82, 1]);
/// let limits = Limits::default();
/// let atoms = [atom!("tick"), atom!("ok")];
/// let mut decoder = Decoder::new(frame, &limits).atoms(&atoms);
/// assert_eq!(decoder.term()?.to_string(), "{tick,7}");
/// assert_eq!(decoder.remaining().len(), 2);
/// # Ok::<(), trunkline_etf::DecodeError>(())
/// ```
#[derive(Debug)]
pub struct Decoder<'a> {
    bytes: Bytes,
    at: usize,
    /// `bytes`, created with the first binary and shared by all.
    shared: Option<Arc<Bytes>>,
    limits: Limits,
    atoms: &'a [Atom],
    /// How many bytes of memory terms may still take.
    budget: usize,
}

impl<'a> Decoder<'a> {
    /// A decoder at the start of these bytes. The size limit holds for all its terms together.
    #[must_use]
    pub fn new(bytes: Bytes, limits: &Limits) -> Self {
        Self {
            bytes,
            at: 0,
            shared: None,
            limits: *limits,
            atoms: &[],
            budget: limits.size,
        }
    }

    /// Sets the atoms from the frame's header. `ATOM_CACHE_REF` refers to them by position.
    #[must_use]
    pub fn atoms(self, atoms: &'a [Atom]) -> Self {
        Self { atoms, ..self }
    }

    /// The next term, without a version byte.
    ///
    /// # Errors
    /// When no term within the limits follows.
    pub fn term(&mut self) -> Result<Term, DecodeError> {
        let source = Source::Shared(&self.bytes);
        let mut parse = Parse::new(source, &mut self.shared, self.atoms, &self.limits);
        parse.budget = self.budget;
        let rest = Input(self.bytes.get(self.at..).unwrap_or_default());
        let (term, rest) = parse.term(rest)?;
        self.budget = parse.budget;
        self.at = self.bytes.len().saturating_sub(rest.left());
        Ok(term)
    }

    /// The next term, after the version byte 131. A compressed one is inflated.
    ///
    /// # Errors
    /// When no term within the limits follows.
    pub fn versioned(&mut self) -> Result<Term, DecodeError> {
        match self.byte(0)? {
            tag::VERSION => {}
            other => return Err(DecodeError::Version(other)),
        }
        let tag = self.byte(1)?;
        self.at = self.at.saturating_add(1);
        match tag {
            tag::COMPRESSED => self.compressed(),
            tag::LOCAL => self.local(),
            _ => self.term(),
        }
    }

    /// The bytes that have not been decoded yet.
    #[must_use]
    pub fn remaining(&self) -> Bytes {
        self.bytes.slice(self.at.min(self.bytes.len())..)
    }

    /// How many bytes have been decoded.
    #[must_use]
    pub fn used(&self) -> usize {
        self.at
    }

    fn byte(&self, ahead: usize) -> Result<u8, DecodeError> {
        let byte = self.bytes.get(self.at.saturating_add(ahead));
        byte.copied().ok_or(DecodeError::Truncated)
    }

    /// Only the runtime that wrote this term knows its end, so it takes all remaining bytes.
    fn local(&mut self) -> Result<Term, DecodeError> {
        let content = self.remaining();
        self.at = self.bytes.len();
        // The tag, four bytes of hash, and at least one byte of a term.
        let [_, content @ ..] = &*content else {
            return Err(DecodeError::Truncated);
        };
        if content.len() <= 4 {
            return Err(DecodeError::Truncated);
        }
        let left = self
            .budget
            .checked_sub(content.len().saturating_add(OVERHEAD));
        self.budget = left.ok_or(DecodeError::TooLarge(self.limits.size))?;
        Ok(Term(Repr::Opaque(Arc::from(content))))
    }
}

/// The state of decoding one term. The remaining input is passed by value, so that loops keep it in
/// registers.
struct Parse<'b> {
    source: Source<'b>,
    shared: &'b mut Option<Arc<Bytes>>,
    atoms: &'b [Atom],
    limits: &'b Limits,
    budget: usize,
    /// How many levels may use the thread's stack.
    near: usize,
    /// Whether the term may be deep, so that levels must be counted.
    deep: bool,
    /// The error, if there is no term.
    fault: DecodeError,
}

/// A term, and the input after it.
type Parsed<'b> = Result<(Term, Input<'b>), DecodeError>;

impl<'b> Parse<'b> {
    fn new(
        source: Source<'b>,
        shared: &'b mut Option<Arc<Bytes>>,
        atoms: &'b [Atom],
        limits: &'b Limits,
    ) -> Self {
        Self {
            source,
            shared,
            atoms,
            limits,
            budget: limits.size,
            near: limits.depth.min(NEAR),
            deep: false,
            fault: DecodeError::Truncated,
        }
    }

    /// Takes memory for `parts` values from the budget. It first refuses values for which there are
    /// too few bytes, counting the missing parts of all open containers. So the reserved memory is
    /// proportional to the input.
    #[inline]
    fn claim(&mut self, parts: usize, owed: usize, input: Input<'b>) -> Option<()> {
        if parts.saturating_add(owed) > input.left() {
            return self.fail(DecodeError::Truncated);
        }
        self.charge(fields::cost(parts))
    }

    /// Takes `bytes` of memory from the budget.
    #[inline]
    fn charge(&mut self, bytes: usize) -> Option<()> {
        match self.budget.checked_sub(bytes) {
            Some(left) => self.budget = left,
            None => return self.fail(DecodeError::TooLarge(self.limits.size)),
        }
        Some(())
    }

    #[cold]
    fn fail<T>(&mut self, fault: DecodeError) -> Option<T> {
        self.fault = fault;
        None
    }
}

/// How many levels of a term may use the thread's stack. It is enough for usual messages. Deeper
/// levels use the heap.
const NEAR: usize = 8;
