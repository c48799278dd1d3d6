//! A program written against the public API of commits 3619b98, 151bda70 and ef66f702, which are released.
//!
//! Programs written against that API must keep compiling and working. So this one uses every public function, type,
//! trait, constant, variant and path of the library crates. Each crate has a folder with a file for each topic. Its
//! `mod.rs` has the tests that run a small program. `Cargo.toml` names the released Cargo features.
//!
//! When a line here stops compiling, a user's program does too. Change the crate, not the line. These changes are
//! allowed, and need no change here:
//!
//! - a new item, trait implementation or provided method
//! - a new variant of a `#[non_exhaustive]` enum (`variants!`)
//! - a new field of a struct or variant that is `#[non_exhaustive]` or already has a private field (`reads!`)
//! - any change of what is `#[doc(hidden)]`
//!
//! One break was allowed, because the old default gave wrong results: `nil` is never read as a string. With that,
//! `strict()` of both builders, `Strict<T>` and `trunkline::Error::Timeout` are gone.
//!
//! A struct in `literal!` takes no new field, even if it implements `Default`. An enum in `exhaustive!` takes no new
//! variant. Adding `#[non_exhaustive]` to one of them breaks programs, too. Put new data behind a method, or into a new
//! `#[non_exhaustive]` type that holds the old one.
#![allow(
    deprecated,
    reason = "a deprecated item still works for the programs that use it"
)]
#![expect(
    clippy::type_complexity,
    reason = "the signatures are those of the crates"
)]
#![expect(clippy::unwrap_used, reason = "also the tests' helpers assert")]

/// A program may need each of these traits of the type, for a bound or a method call.
macro_rules! implements {
    ($type:ty: $($bounds:tt)+) => {
        const _: fn() = || {
            fn implements<T: $($bounds)+>() {}
            implements::<$type>();
        };
    };
}

/// A program may read these fields of a struct or variant.
macro_rules! reads {
    ($($path:ident)::+ { $($field:ident: $type:ty),* $(,)? }) => {
        #[allow(irrefutable_let_patterns, reason = "the pattern of a struct always matches")]
        const _: fn() = || {
            if let $($path)::+ { $(ref $field,)* .. } = $crate::any() {
                $(let $field = $crate::type_of($field);)*
                $(let _: std::marker::PhantomData<$type> = $field;)*
            }
        };
    };
}

/// A program may write this literal, which has every field.
macro_rules! literal {
    ($($path:ident)::+ { $($field:ident: $type:ty),* $(,)? }) => {
        const _: fn($($type),*) = |$($field),*| {
            let _ = $($path)::+ { $($field),* };
        };
        // A literal alone would accept any type that the given one coerces to.
        reads! { $($path)::+ { $($field: $type),* } }
    };
}

/// A program may build these variants.
macro_rules! variants {
    ($enum:ty { $($variant:ident $(($($tuple:tt)*))? $({ $($fields:tt)* })?),* $(,)? }) => {
        const _: () = {
            type Enum = $enum;
            $(variant! { Enum::$variant $(($($tuple)*))? $({ $($fields)* })? })*
        };
    };
}

/// One variant of `variants!`.
macro_rules! variant {
    ($enum:ident::$variant:ident) => {
        const _: $enum = $enum::$variant;
    };
    ($enum:ident::$variant:ident($($type:ty),*)) => {
        const _: fn($($type),*) -> $enum = $enum::$variant;
    };
    ($enum:ident::$variant:ident { $($fields:tt)* }) => {
        literal! { $enum::$variant { $($fields)* } }
    };
}

/// A program may build these variants, and `match` them without a wildcard.
macro_rules! exhaustive {
    ($enum:ty { $($variant:ident $(($($tuple:tt)*))? $({ $($fields:tt)* })?),* $(,)? }) => {
        variants! { $enum { $($variant $(($($tuple)*))? $({ $($fields)* })?),* } }
        const _: fn($enum) = |value| {
            type Enum = $enum;
            match value {
                $(Enum::$variant { .. } => {})*
            }
        };
    };
}

mod agent;
mod cluster;
mod discovery;
mod etf;
mod node;
mod proto;
mod reconcile;
mod tls;

/// Stands for a value where the code only has to compile.
fn any<T>() -> T {
    unreachable!("nothing calls this")
}

/// The type of a value. No coercion changes it afterwards.
fn type_of<T>(_: &T) -> std::marker::PhantomData<T> {
    std::marker::PhantomData
}

/// An async function's result. Programs spawn such futures, so they stay `Send`.
fn future<T>(_: impl Future<Output = T> + Send) {}

/// What an `impl Iterator` yields.
fn iterator<T>(_: impl Iterator<Item = T>) {}

/// An `impl ExactSizeIterator` has a length.
fn sized_iterator<T>(_: impl ExactSizeIterator<Item = T>) {}
