//! `trunkline-etf`

mod codec;
mod convert;
mod reexports;
mod tag;
mod term;

use std::ops::ControlFlow;

use bytes::Bytes;
use trunkline_etf::{
    Atom, AtomRef, Encoded, Limits, PidRef, RawTerm, ReferenceRef, Sink, Term, Token, Visit, atom,
    term,
};

/// Adds up the integers of a term; an atom stops it.
#[derive(Default)]
struct Sum(i64);

impl<'a> Visit<'a> for Sum {
    type Stop = Term;

    fn token(&mut self, token: Token<'a>) -> ControlFlow<Term> {
        match token {
            Token::Atom(atom) => {
                ControlFlow::Break(atom.to_atom().map_or_else(|_| Term::nil(), Term::from))
            }
            Token::Int(value) => {
                self.0 += value;
                ControlFlow::Continue(())
            }
            _ => ControlFlow::Continue(()),
        }
    }
}

/// Has every method of the trait, with the old signatures.
struct All;

impl<'a> Visit<'a> for All {
    type Stop = ();

    fn token(&mut self, _: Token<'a>) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
    fn int(&mut self, value: i64) -> ControlFlow<()> {
        self.token(Token::Int(value))
    }
    fn float(&mut self, value: f64) -> ControlFlow<()> {
        self.token(Token::Float(value))
    }
    fn atom(&mut self, atom: AtomRef<'a>) -> ControlFlow<()> {
        self.token(Token::Atom(atom))
    }
    fn binary(&mut self, bytes: &'a [u8]) -> ControlFlow<()> {
        self.token(Token::Binary(bytes))
    }
    fn string(&mut self, bytes: &'a [u8]) -> ControlFlow<()> {
        self.token(Token::String(bytes))
    }
    fn nil(&mut self) -> ControlFlow<()> {
        self.token(Token::Nil)
    }
    fn pid(&mut self, pid: PidRef<'a>) -> ControlFlow<()> {
        self.token(Token::Pid(pid))
    }
    fn reference(&mut self, reference: ReferenceRef<'a>) -> ControlFlow<()> {
        self.token(Token::Reference(reference))
    }
    fn list(&mut self, length: usize) -> ControlFlow<()> {
        self.token(Token::List(length))
    }
    fn tuple(&mut self, arity: usize) -> ControlFlow<()> {
        self.token(Token::Tuple(arity))
    }
    fn map(&mut self, pairs: usize) -> ControlFlow<()> {
        self.token(Token::Map(pairs))
    }
    fn end(&mut self) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
}

/// Writes atoms out and keeps binaries as they are.
#[derive(Default)]
struct Segments(Vec<Bytes>);

impl Sink for Segments {
    fn put(&mut self, bytes: &[u8]) {
        self.0.push(Bytes::copy_from_slice(bytes));
    }
    fn buffer(&mut self) -> Option<&mut Vec<u8>> {
        None
    }
    fn put_shared(&mut self, _: &[u8], shared: impl FnOnce() -> Bytes) {
        self.0.push(shared());
    }
    fn place_of(&mut self, _: &Atom) -> Option<u8> {
        None
    }
}

#[test]
fn terms_go_there_and_back() {
    let count = 3;
    let request =
        term!({call, "a binary", [1, 2, (count)], #{"retries" => -3, timeout => infinity}, 2.5});
    let mut bytes = Vec::new();
    request.encode(&mut bytes);
    assert_eq!(bytes, request.to_vec());
    let term = Term::decode(&bytes.into(), &Limits::default()).unwrap();
    assert_eq!(term, request);
    assert_eq!(
        term.to_string(),
        "{call,<<97,32,98,105,110,97,114,121>>,[1,2,3],#{<<114,101,116,114,105,101,115>> => -3,timeout => infinity},2.5}"
    );
    let Some([verb, text, _, options, _]) = term.as_tuple() else {
        panic!("a tuple: {term}");
    };
    assert!(verb.is_atom("call") && verb.as_atom() == Some(&atom!("call")));
    assert_eq!(text.to_text().as_deref(), Some("a binary"));
    let timeout = options.as_map().and_then(|map| map.get_atom("timeout"));
    assert_eq!(timeout, Some(&Term::atom("infinity")));
}

#[test]
fn own_visitors_and_sinks_are_used() {
    let raw = RawTerm::from(&term!([1, 2, { 3, 4 }]));
    let mut sum = Sum::default();
    assert!(
        raw.visit(&Limits::default(), &mut sum)
            .unwrap()
            .is_continue()
    );
    assert_eq!(sum.0, 10);
    assert!(
        raw.visit(&Limits::default(), &mut All)
            .unwrap()
            .is_continue()
    );
    let stopped = RawTerm::from(&term!({1, stop})).visit(&Limits::default(), &mut sum);
    assert_eq!(stopped, Ok(ControlFlow::Break(Term::atom("stop"))));

    let mut walk = raw.walk(&Limits::default()).unwrap();
    assert_eq!((walk.list(), walk.int()), (Some(3), Some(1)));
    assert_eq!(walk.part().map(Encoded::decode), Some(Ok(term!(2))));

    let mut segments = Segments::default();
    let term = Term::binary(vec![7; 100_000]);
    term.encode(&mut segments);
    assert_eq!(segments.0.concat(), term.to_vec());
}
