//! Rust values as terms, and the compiler's messages for `term!`.

mod elixir;
mod errors;
mod examples;
mod generated;
mod term_macro;

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use trunkline_etf::{ConvertError, from_term};

#[derive(Serialize, Deserialize, PartialEq, Debug)]
struct Size {
    width: u8,
}

#[derive(Serialize, Deserialize, PartialEq, Debug)]
#[serde(rename = "Elixir.Thumb", deny_unknown_fields)]
struct Thumb {
    sizes: Vec<Size>,
}

#[derive(Serialize, Deserialize, PartialEq, Debug)]
#[serde(rename_all = "snake_case")]
enum Ask {
    Get,
    Add(i64),
    Move(i8, i8),
    Resize { width: u8 },
}

fn read<T: DeserializeOwned>(text: &str) -> Result<T, ConvertError> {
    from_term(&text.parse().unwrap())
}
