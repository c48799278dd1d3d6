//! Options for splitting messages and caching atoms.

/// The choices that the protocol leaves to the sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Sending {
    /// Payloads up to this size are sent whole. Without `FRAGMENTS` all of them are. Default
    /// 256 KiB, so that a binary of 64 KiB, the most that OTP sends at once, arrives as one slice
    /// of one frame.
    pub whole: usize,
    /// Payload bytes in one fragment, and the length of one sender's turn. Default 256 KiB.
    pub piece: usize,
    /// The same while other messages go between the fragments, if that is less. Default 64 KiB,
    /// which OTP always uses. A small message waits for at most that much, but a large one has four
    /// times as many frames.
    pub shared_piece: usize,
    /// Whether atoms go through the cache, if `DIST_HDR_ATOM_CACHE` was negotiated. Default no,
    /// because no peer needs it. With it, messages take 1.4 to 1.5 times as long to send, and are
    /// half as long (`tests/proto/atom_cache_cost.rs`: 304 ns and 213 bytes for a `gen_server` call
    /// without, 459 ns and 116 bytes with). It pays on a busy network slower than 5 Gbit/s.
    pub atom_cache: bool,
}

impl Sending {
    /// Sets [`whole`](Self::whole).
    #[must_use]
    pub const fn with_whole(self, whole: usize) -> Self {
        Self { whole, ..self }
    }

    /// Sets [`piece`](Self::piece); 0 counts as 1.
    #[must_use]
    pub const fn with_piece(self, piece: usize) -> Self {
        let piece = if piece == 0 { 1 } else { piece };
        Self { piece, ..self }
    }

    /// Sets [`atom_cache`](Self::atom_cache).
    #[must_use]
    pub const fn with_atom_cache(self, atom_cache: bool) -> Self {
        Self { atom_cache, ..self }
    }
}

impl Default for Sending {
    fn default() -> Self {
        Self {
            whole: 256 << 10,
            piece: 256 << 10,
            shared_piece: 64 << 10,
            atom_cache: false,
        }
    }
}
