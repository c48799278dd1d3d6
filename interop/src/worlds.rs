//! The settings that a scenario runs with.
//!
//! A scenario runs in its first world for every change, and in the others in the long tier.

/// The `connect_all` of a world of [`in_worlds!`](crate::in_worlds). With `false` Trunkline has to
/// make every link.
///
/// # Panics
/// When there is no such world.
pub fn named(name: &str) -> bool {
    match name {
        "connect_all" => true,
        "every_edge_ours" => false,
        _ => panic!("there is no world {name}"),
    }
}

/// Generates a test for each [named](crate::worlds::named) world from a scenario
/// `fn scenario(connect_all: bool)`.
#[macro_export]
macro_rules! in_worlds {
    ($scenario:ident: $($name:ident),+) => {
        $crate::first_and_repeats! {
            $($name {
                $scenario($crate::worlds::named(stringify!($name)));
            })+
        }
    };
}

/// Generates four tests from a scenario `fn scenario(settings: fly::Settings)`. They cover every
/// pair of these choices: OTP's defaults or `connect_all false`, the guide's `env.sh` or
/// `trunkline env`, and the authoritative name server or unbound.
#[macro_export]
macro_rules! in_every_fly_world {
    ($scenario:ident) => {
        $crate::in_fly_worlds!($scenario:
            guide: true, GUIDE, false;
            every_edge_ours: false, TRUNKLINE, false;
            unbound: true, TRUNKLINE, true;
            guide_every_edge_ours_unbound: false, GUIDE, true;
        );
    };
}

/// Generates a test from each line: its name, `connect_all`, `env.sh`, and whether it uses
/// unbound.
#[macro_export]
macro_rules! in_fly_worlds {
    ($scenario:ident: $($name:ident: $connect_all:literal, $env_sh:ident, $unbound:literal;)+) => {
        $crate::first_and_repeats! {
            $($name {
                $scenario($crate::fly::Settings {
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
