//! The OTP releases and settings that a scenario runs with.
//!
//! A scenario runs in its first world for every change, and in the others in the long tier.

use crate::release::Otp;

/// The release and `connect_all` of a world of [`in_worlds!`](crate::in_worlds). With
/// `connect_all false` Trunkline has to make every link.
///
/// # Panics
/// When there is no such world.
pub fn named(name: &str) -> (Otp, bool) {
    match name {
        "otp_25" => (Otp::System, true),
        "otp_25_every_edge_ours" => (Otp::System, false),
        "otp_27" => (Otp::Otp27, true),
        "otp_27_every_edge_ours" => (Otp::Otp27, false),
        _ => panic!("there is no world {name}"),
    }
}

/// Generates a test for each [named](crate::worlds::named) world from a scenario
/// `fn scenario(otp: Otp, connect_all: bool)`.
#[macro_export]
macro_rules! in_worlds {
    ($scenario:ident: $($name:ident),+) => {
        $crate::first_and_repeats! {
            $($name {
                let (otp, connect_all) = $crate::worlds::named(stringify!($name));
                $scenario(otp, connect_all);
            })+
        }
    };
}

/// Generates four tests from a scenario `fn scenario(settings: fly::Settings)`. They cover every
/// pair of these choices: OTP 25 or 27, OTP's defaults or `connect_all false`, the guide's `env.sh`
/// or `trunkline env`, and the authoritative name server or unbound.
#[macro_export]
macro_rules! in_every_fly_world {
    ($scenario:ident) => {
        $crate::in_fly_worlds!($scenario:
            otp_25_guide: System, true, GUIDE, false;
            otp_25_every_edge_ours_unbound: System, false, TRUNKLINE, true;
            otp_27_unbound: Otp27, true, TRUNKLINE, true;
            otp_27_guide_every_edge_ours: Otp27, false, GUIDE, false;
        );
    };
}

/// Generates a test from each line: its name, OTP, `connect_all`, `env.sh`, and whether it uses
/// unbound.
#[macro_export]
macro_rules! in_fly_worlds {
    ($scenario:ident: $($name:ident: $otp:ident, $connect_all:literal, $env_sh:ident, $unbound:literal;)+) => {
        $crate::first_and_repeats! {
            $($name {
                $scenario($crate::fly::Settings {
                    otp: $crate::release::Otp::$otp,
                    connect_all: $connect_all,
                    env_sh: $crate::fly::$env_sh,
                    unbound: $unbound,
                    ..$crate::fly::Settings::default()
                });
            })+
        }
    };
}

/// Generates a test from each name and body. All but the first belong to the long tier.
#[macro_export]
macro_rules! first_and_repeats {
    ($first:ident $first_body:block $($name:ident $body:block)*) => {
        #[test]
        fn $first() $first_body

        $(
            #[test]
            #[ignore = "repeats a scenario: cargo xtask test --all repeats"]
            fn $name() $body
        )*
    };
}
