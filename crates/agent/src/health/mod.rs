//! How the node and its links are doing. For Trunkline's own crates: the JSON is stable, these types are not.

mod status;

pub use self::status::{ActiveAlarm, Health, Loss};
