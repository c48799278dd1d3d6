//! The reliability laboratory: real OTP nodes, faults, and what the faults cost with agents and with plain dialling.
//!
//! [`JOINS`] and [`FAULTS`] are the tables of faults. A [`Trial`] starts a [`Mesh`] for one [`Player`], applies one fault and gives an
//! [`Outcome`]. A [`Comparison`] holds the outcomes of both players against each other. `cargo xtask reliability` runs every trial and
//! writes `docs/reliability.md`, which has a row for each fault. A fault around a join goes to `joins.rs`, any other to `faults.rs`.

mod arrivals;
mod comparison;
mod damage;
mod faults;
mod figures;
mod joins;
mod lists;
mod machine;
mod mesh;
mod page;
mod record;
mod rust_member;
mod trial;

pub use comparison::{Comparison, Margin, Verdict};
pub use faults::{FAULTS, Fault, all_faults, fault};
pub use figures::Wait;
pub use joins::JOINS;
pub use lists::Source;
pub use machine::name;
pub use mesh::{Mesh, Player, Setup};
pub use page::{Table, row, write_row};
pub use record::{Break, Event, Kind, whole_since, wrongful};
pub use trial::{Outcome, Trial};
