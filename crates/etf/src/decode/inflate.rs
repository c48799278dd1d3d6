//! Compressed terms.

use alloc::vec::Vec;

use miniz_oxide::inflate::{
    TINFLStatus,
    core::{
        DecompressorOxide, decompress,
        inflate_flags::{
            TINFL_FLAG_COMPUTE_ADLER32, TINFL_FLAG_PARSE_ZLIB_HEADER,
            TINFL_FLAG_USING_NON_WRAPPING_OUTPUT_BUF,
        },
    },
};

use super::Decoder;
use crate::{DecodeError, Term, input::Input, tag};

impl Decoder<'_> {
    /// `80`, the inflated size, and a zlib stream of exactly that size. It has one term, which
    /// can't be compressed again.
    pub(super) fn compressed(&mut self) -> Result<Term, DecodeError> {
        let input = self.remaining();
        let mut head = Input(&input);
        head.skip(1)?;
        let size = head.count()?;
        if size > self.limits.inflated {
            return Err(DecodeError::TooInflated(self.limits.inflated));
        }
        let (inflated, used) = inflate(head.0, size).ok_or(DecodeError::Compressed)?;
        // The tag and the size.
        self.at = self.at.saturating_add(5).saturating_add(used);
        let mut inner = Decoder::new(inflated.into(), &self.limits).atoms(self.atoms);
        inner.budget = self.budget;
        let term = match inner.byte(0)? {
            tag @ (tag::COMPRESSED | tag::LOCAL) => return Err(DecodeError::Tag(tag)),
            _ => inner.term()?,
        };
        // Its memory also counts for later terms.
        self.budget = inner.budget;
        match size.saturating_sub(inner.used()) {
            0 => Ok(term),
            more => Err(DecodeError::Trailing(more)),
        }
    }
}

/// Inflates to exactly `size` bytes. Returns them, and the length of the stream in the input.
fn inflate(input: &[u8], size: usize) -> Option<(Vec<u8>, usize)> {
    let flags = TINFL_FLAG_PARSE_ZLIB_HEADER
        | TINFL_FLAG_COMPUTE_ADLER32
        | TINFL_FLAG_USING_NON_WRAPPING_OUTPUT_BUF;
    let mut state = alloc::boxed::Box::<DecompressorOxide>::default();
    // The output grows with the actual input, whatever size it claims.
    let mut output = alloc::vec![0; size.min(input.len().saturating_mul(FIRST_GUESS))];
    let mut used = 0_usize;
    let mut made = 0_usize;
    loop {
        let rest = input.get(used..)?;
        let (status, read, written) = decompress(&mut state, rest, &mut output, made, flags);
        used = used.checked_add(read)?;
        made = made.checked_add(written)?;
        match status {
            TINFLStatus::Done if made == size => return Some((output, used)),
            TINFLStatus::HasMoreOutput if output.len() < size => {
                output.resize(size.min(output.len().saturating_mul(2).max(64)), 0);
            }
            _ => return None,
        }
    }
}

/// The expected ratio of output to input.
const FIRST_GUESS: usize = 4;
