//! What we ask of a BEAM node through erpc, and with which cookie. Both an attachment and a join
//! use it.

pub(crate) mod calls;
pub(crate) mod cookie;
pub(crate) mod databases;
pub mod membership;
pub(crate) mod two_cookies;
