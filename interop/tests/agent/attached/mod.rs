//! A member that is attached to a real node, against real OTP on this host's loopback.

mod databases;
mod dials;
mod direct_dials;
mod full_link;
mod links;
mod lookups;
mod mixed_fleet;
mod names;
mod reading;
mod reasons;
mod restarts;
mod site;
mod unlisted;
