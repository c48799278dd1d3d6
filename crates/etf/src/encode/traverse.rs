//! Encodes terms of every kind.

use alloc::vec::Vec;
use core::slice;

use super::{
    Sink,
    leaf::{
        atom, big, binary, counted, export, fun, int, pid, port, record, reference, string, tuple,
    },
    out::{At, Count, Out},
    straight::Straight,
};
use crate::{Term, tag, term::Repr};

/// Writes a term, with or without the version byte.
#[inline]
pub(super) fn write<const VERSION: bool>(term: &Term, sink: &mut impl Sink) {
    let mut out = Straight::new(sink);
    let at = out.begin();
    let at = all::<_, VERSION>(term, &mut out, at);
    out.end(at);
}

/// As [`write`], for a sink with a buffer. It writes to `new` instead, so nothing has to be
/// borrowed from the sink.
#[inline(always)]
pub(super) fn write_new<const VERSION: bool>(
    term: &Term,
    sink: &mut impl Sink,
    new: Vec<u8>,
) -> Vec<u8> {
    let mut out = Straight::holding(sink, new);
    let at = out.clear();
    let at = all::<_, VERSION>(term, &mut out, at);
    out.into_bytes(at)
}

/// Most messages are tuples. They are written without a search for their kind, and their head is
/// one piece with the version byte.
#[inline(always)]
fn all<O: Out, const VERSION: bool>(term: &Term, out: &mut O, at: At) -> At {
    if let Repr::Tuple(items) = &term.0
        && items.len() < MANY
    {
        let arity = u8::try_from(items.len()).unwrap_or(u8::MAX);
        let begun = 2_u8.wrapping_add(VERSION.into());
        let head = match VERSION {
            true => [tag::VERSION, tag::SMALL_TUPLE, arity, 0],
            false => [tag::SMALL_TUPLE, arity, 0, 0],
        };
        let at = out.short(at, head, begun, &[], 0);
        return near::<_, FEW>(items, out, at);
    }
    let at = match VERSION {
        true => out.put(at, [tag::VERSION]),
        false => at,
    };
    near::<_, FEW>(slice::from_ref(term), out, at)
}

/// The encoded size of a term.
pub(super) fn measure(term: &Term) -> usize {
    near::<_, NEAR>(slice::from_ref(term), &mut Count, 0)
}

/// Writes successive terms. For a few levels of nesting, the rest of the outer containers is kept
/// on the thread's stack, which is cheaper than a call for each level. Most kinds are handled in
/// one `match`, because each further one is a jump that the processor has to predict.
pub(super) fn near<O: Out, const N: usize>(terms: &[Term], out: &mut O, mut at: At) -> At {
    let mut waiting: [slice::Iter<'_, Term>; N] = core::array::from_fn(|_| Default::default());
    let mut level = 0_usize;
    let mut terms = terms.iter();

    loop {
        let Some(term) = terms.next() else {
            level = level.wrapping_sub(1);
            let Some(outer) = waiting.get(level) else {
                return at;
            };
            terms = outer.clone();
            continue;
        };

        let parts: &[Term] = match &term.0 {
            Repr::Int(value) => {
                at = int(*value, out, at);
                // Integers rarely come alone, and a comparison is predicted better than a jump.
                while let [Term(Repr::Int(value)), rest @ ..] = terms.as_slice() {
                    terms = rest.iter();
                    at = int(*value, out, at);
                }
                continue;
            }
            Repr::Nil => {
                at = out.put(at, [tag::NIL]);
                continue;
            }
            Repr::Atom(value) => {
                at = atom(value, out, at);
                continue;
            }
            Repr::Float(value) => {
                at = out.short(at, [tag::NEW_FLOAT], 1, &value.to_be_bytes(), 8);
                continue;
            }
            Repr::ShortBinary(binary) => {
                let (content, length) = binary.padded();
                let head = [tag::BINARY, 0, 0, 0, length, 0, 0, 0];
                at = out.short(at, head, 5, content, length);
                continue;
            }
            Repr::Binary(value) => {
                at = binary(value, out, at);
                continue;
            }
            Repr::ShortBig(value) => {
                let (negative, magnitude, length) = value.padded();
                let head = [tag::SMALL_BIG, length, negative.into(), 0];
                at = out.short(at, head, 3, magnitude, length);
                continue;
            }
            Repr::String(list) => {
                at = string(list.bytes(), out, at);
                continue;
            }
            Repr::Pid(value) => {
                at = pid(value, out, at);
                continue;
            }
            Repr::Reference(value) => {
                at = reference(value, out, at);
                continue;
            }
            Repr::Tuple(items) => {
                at = tuple(items.len(), out, at);
                items
            }
            Repr::Map(map) => {
                at = counted(tag::MAP, map.len(), out, at);
                map.items()
            }
            Repr::Improper(items) => {
                at = counted(tag::LIST, items.len().saturating_sub(1), out, at);
                items
            }
            Repr::List(items) => {
                if !terms.as_slice().is_empty() {
                    let Some(place) = waiting.get_mut(level) else {
                        at = deeper(slice::from_ref(term), out, at);
                        continue;
                    };
                    *place = terms;
                    level = level.wrapping_add(1);
                }
                // The end of the list follows its elements.
                terms = END.iter();
                at = counted(tag::LIST, items.len(), out, at);
                items
            }
            Repr::Big(_)
            | Repr::Bits(_)
            | Repr::Port(_)
            | Repr::Export(_)
            | Repr::Opaque(_)
            | Repr::Fun(_)
            | Repr::Record(_) => {
                at = seldom(term, out, at);
                continue;
            }
        };

        if O::SMALL && parts.len() >= MANY {
            at = out.many(at, parts);
            continue;
        }

        // Nothing has to be kept if this was the last part.
        if !terms.as_slice().is_empty() {
            let Some(place) = waiting.get_mut(level) else {
                at = deeper(parts, out, at);
                continue;
            };
            *place = terms;
            level = level.wrapping_add(1);
        }
        terms = parts.iter();
    }
}

/// Writes terms that are nested too deeply for [`near`].
fn deeper<O: Out>(terms: &[Term], out: &mut O, at: At) -> At {
    if O::SMALL {
        return out.many(at, terms);
    }
    far(terms, out, at)
}

/// The end of a proper list.
static END: [Term; 1] = [Term::nil()];

/// Writes terms of any depth. The rest of the outer containers is kept on the heap.
#[inline(never)]
fn far<O: Out>(terms: &[Term], out: &mut O, mut at: At) -> At {
    let mut waiting = alloc::vec![terms.iter()];
    while let Some(parts) = waiting.last_mut() {
        let Some(term) = parts.next() else {
            waiting.pop();
            continue;
        };
        at = match &term.0 {
            Repr::Tuple(items) => tuple(items.len(), out, at),
            Repr::List(items) => counted(tag::LIST, items.len(), out, at),
            Repr::Map(map) => counted(tag::MAP, map.len(), out, at),
            Repr::Improper(items) => counted(tag::LIST, items.len().saturating_sub(1), out, at),
            Repr::Record(value) => record(value, out, at),
            Repr::Fun(value) if O::COUNTS => {
                at = at.saturating_add(value.len());
                continue;
            }
            Repr::Fun(value) => fun(value, out, at),
            _ => near::<_, FEW>(slice::from_ref(term), out, at),
        };
        if let Repr::List(_) = term.0 {
            waiting.push(END.iter());
        }
        waiting.push(term.parts().iter());
    }
    at
}

/// This many parts are worth a larger buffer.
const MANY: usize = 32;

/// How many levels may use the thread's stack.
pub(super) const NEAR: usize = 8;

/// The same for small terms, because each level costs time.
const FEW: usize = 3;

/// Writes the rarer kinds.
#[inline(never)]
fn seldom<O: Out>(term: &Term, out: &mut O, at: At) -> At {
    match &term.0 {
        Repr::Big(value) => big(value.view(), out, at),
        Repr::Bits(bits) => {
            let at = counted(tag::BIT_BINARY, bits.bytes().len(), out, at);
            let at = out.put(at, [bits.bits_of_last()]);
            out.shared(at, bits.bytes(), || bits.bytes().clone())
        }
        Repr::Port(value) => port(value, out, at),
        Repr::Export(value) => export(value, out, at),
        Repr::Opaque(bytes) => {
            let at = out.put(at, [tag::LOCAL]);
            out.slice(at, bytes)
        }
        _ => far(slice::from_ref(term), out, at),
    }
}
