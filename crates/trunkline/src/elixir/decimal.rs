//! The struct of the library Decimal as `rust_decimal::Decimal`.

use std::marker::PhantomData;

use rust_decimal::Decimal;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use trunkline_etf::{Term, View};

use super::struct_key::{Struct, StructKey};
use super::with::{Sealed, Value};

/// The fields of Elixir's struct. Its value is `sign * coef * 10 ^ exp`.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Elixir.Decimal", expecting = "the struct Elixir.Decimal")]
struct Fields {
    #[serde(rename = "__struct__", skip_serializing)]
    _module: StructKey<Self>,
    sign: i8,
    /// An integer of any size, `:NaN` or `:inf`.
    coef: Term,
    exp: i32,
}

impl Struct for Fields {
    const MODULE: &'static str = "Elixir.Decimal";
}

impl Value for Decimal {}

impl Sealed for Decimal {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let fields = Fields {
            _module: StructKey(PhantomData),
            sign: if self.is_sign_negative() { -1 } else { 1 },
            coef: self.mantissa().unsigned_abs().into(),
            exp: -self.scale().cast_signed(),
        };
        fields.serialize(serializer)
    }

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields = Fields::deserialize(deserializer)?;
        fields.number().map_err(D::Error::custom)
    }
}

impl Fields {
    fn number(&self) -> Result<Decimal, &'static str> {
        let coef = match self.coef.view() {
            View::Int(coef @ 0..) => Some(coef.into()),
            View::Big(coef) if !coef.is_negative() => coef.to_i128(),
            View::Atom(_) => return Err("rust_decimal has no NaN or infinity"),
            _ => return Err("the coefficient of a Decimal must be an integer of 0 or more"),
        };
        if !matches!(self.sign, 1 | -1) {
            return Err("the sign of a Decimal must be 1 or -1");
        }
        let mut number = coef.and_then(|coef| exact(coef, self.exp)).ok_or(
            "the Decimal has more digits than the 28 of rust_decimal · use Decimal.round/2 for a long fraction",
        )?;
        number.set_sign_negative(self.sign < 0);
        Ok(number)
    }
}

/// The most digits that rust_decimal has after the point.
const MAX_SCALE: u32 = 28;

/// `coef * 10 ^ exp`, with as many of its trailing zeros as fit. `None` if it would need rounding.
fn exact(mut coef: i128, exp: i32) -> Option<Decimal> {
    let mut scale = exp.min(0).unsigned_abs();
    if coef == 0 {
        return Some(Decimal::new(0, scale.min(MAX_SCALE)));
    }
    if exp > 0 {
        coef = coef.checked_mul(10_i128.checked_pow(exp.unsigned_abs())?)?;
    }
    loop {
        match Decimal::try_from_i128_with_scale(coef, scale) {
            Ok(number) => return Some(number),
            Err(_) if coef % 10 == 0 => (coef, scale) = (coef / 10, scale.checked_sub(1)?),
            Err(_) => return None,
        }
    }
}
