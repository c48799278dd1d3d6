// The pages beside this file are symbolic links into `docs/`, which `cargo package` follows. Their
// links are references, defined at the end of each page. Markdown uses the first definition of a
// reference, so those here replace the paths of the repository.

//! Each operation from both ends, in Rust and in Elixir.
//!
//! [bridge]: examples#bridge
//! [client]: examples#client
//! [fleet]: examples#fleet
//! [interest]: examples#interest
//! [joins]: crate::low_level::Joins
//! [libraries]: libraries
//! [operating]: operating
//! [phoenix]: phoenix
//! [push]: examples#push
//! [reasons]: crate::Reason
//! [services]: services
//! [serving]: serving
//! [strategy]: crate#features
//! [terms]: terms
//! [testing]: testing
//! [tls]: crate::Tls
//! [types]: elixir_types
//! [worker]: examples#worker
//!
#![doc = include_str!("rust.md")]

pub mod services {
    //! [dead hosts]: super::operating#dead-hosts
    //! [guide]: super
    //! [operating]: super::operating
    //! [testing]: super::testing
    //!
    #![doc = include_str!("rust-services.md")]
}

pub mod elixir_types {
    //! [terms]: super::terms
    //!
    #![doc = include_str!("elixir-types.md")]
}

pub mod phoenix {
    //! [bridge]: super::examples#bridge
    //! [push]: super::examples#push
    //!
    #![doc = include_str!("phoenix.md")]
}

pub mod terms {
    #![doc = include_str!("terms.md")]
}

pub mod serving {
    //! [blocking]: super::operating#code-that-blocks
    //! [guide]: super
    //!
    #![doc = include_str!("serving.md")]
}

pub mod operating {
    //! [served call]: super::serving
    //!
    #![doc = include_str!("operating.md")]
}

pub mod testing {
    #![doc = include_str!("testing.md")]
}

pub mod libraries {
    //! [rem]: crate::NodeBuilder::hidden
    //!
    #![doc = include_str!("libraries.md")]
}

// Cargo builds the examples itself.
#[cfg(not(doctest))]
pub mod examples {
    //! Whole programs.
    //!
    #![doc = concat!("# interest\n````\n", include_str!("../../examples/interest.rs"), "````")]
    #![doc = concat!("# worker\n````\n", include_str!("../../examples/worker.rs"), "````")]
    #![doc = concat!("# client\n````\n", include_str!("../../examples/client.rs"), "````")]
    #![doc = concat!("# fleet\n````\n", include_str!("../../examples/fleet.rs"), "````")]
    #![doc = concat!("# bridge\n````\n", include_str!("../../examples/bridge.rs"), "````")]
    #![doc = concat!("# push\n````\n", include_str!("../../examples/push.rs"), "````")]
}
