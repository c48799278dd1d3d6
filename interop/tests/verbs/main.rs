//! The verbs that talk to nodes, port mappers and firewalls.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod connect;
mod doctor;
mod epmd;
mod firewall;
mod full_mailboxes;
mod import;
mod laptop;
mod link_health;
mod livebook;
mod nodes;
mod on_call;
mod ping;
mod release;
mod rust_member;
mod stuck;
mod terminal;
mod tls;
mod two_cookies;
