//! Elixir's own types, with the features `chrono` and `rust_decimal`.

use std::fmt::Debug;
use std::hash::Hash;
use std::iter::FusedIterator;
use std::net::IpAddr;

use bytes::Bytes;
use chrono::{DateTime, NaiveDate, NaiveDateTime, Utc};
use rust_decimal::Decimal;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::Serializer;
use trunkline::elixir::{Charlist, Iodata, Ip, Range, Value, deserialize, serialize};

implements!(Charlist: Clone + Debug + Default + DeserializeOwned + Eq + Hash + Ord + PartialEq
    + PartialOrd + Send + Serialize + Sync);
const _: fn(String) -> Charlist = Charlist;

implements!(Iodata: Clone + Debug + Default + DeserializeOwned + Eq + Hash + Ord + PartialEq
    + PartialOrd + Send + Serialize + Sync);
const _: fn(Bytes) -> Iodata = Iodata;

implements!(Ip: Clone + Copy + Debug + DeserializeOwned + Eq + Hash + Ord + PartialEq + PartialOrd
    + Send + Serialize + Sync);
const _: fn(IpAddr) -> Ip = Ip;

implements!(Range: Clone + Debug + DeserializeOwned + Eq + FusedIterator + Hash
    + Iterator<Item = i64> + PartialEq + Send + Serialize + Sync);
literal! { Range { first: i64, last: i64, step: i64 } }

implements!(NaiveDate: Value);
implements!(NaiveDateTime: Value);
implements!(DateTime<Utc>: Value);
implements!(Decimal: Value);
implements!(Option<NaiveDate>: Value);
implements!(Vec<Option<Decimal>>: Value);

const _: fn(&Decimal, Serializer) -> serde_json::Result<serde_json::Value> = serialize;
const _: fn(serde_json::Value) -> serde_json::Result<Decimal> = deserialize;
