//! `trunkline::elixir` at the limits of its types. interop/ has the checks against real Elixir.

use std::fmt::Debug;

use chrono::{DateTime, NaiveDate, NaiveDateTime, Utc};
use rust_decimal::Decimal;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use trunkline::elixir::{Charlist, Iodata, Ip, Range, Value};
use trunkline::{Term, from_term, term, to_term};

#[derive(Serialize, Deserialize, Debug, PartialEq)]
#[serde(bound = "T: Value")]
struct Row<T> {
    #[serde(with = "trunkline::elixir")]
    field: T,
}

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct Flat<T> {
    #[serde(flatten)]
    inner: T,
}

fn parse(text: &str) -> Term {
    text.parse().unwrap()
}

/// Reads the term as a field, and checks that `flatten` gives the same value or also fails.
#[track_caller]
fn read<T: Value + Debug + PartialEq>(text: &str) -> Result<T, String> {
    let row = term!(#{field => (parse(text))});
    let direct = from_term::<Row<T>>(&row).map_err(|why| why.to_string());
    let flat = from_term::<Flat<Row<T>>>(&row).map(|flat| flat.inner);
    assert_eq!(direct.as_ref().ok(), flat.as_ref().ok());
    direct.map(|row| row.field)
}

fn write<T: Value>(field: T) -> Result<Term, String> {
    let row = to_term(&Row { field }).map_err(|why| why.to_string())?;
    Ok(row.as_map().unwrap().get_atom("field").unwrap().clone())
}

#[track_caller]
fn says<T: Debug>(result: Result<T, String>, part: &str) {
    let text = result.unwrap_err();
    assert!(text.contains(part), "{text}");
}

fn convert<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    from_term(&parse(text)).map_err(|why| why.to_string())
}

/// A struct with the fields of all three calendar types. `changes` replaces some of them.
fn moment(module: &str, changes: &str) -> String {
    let fields = parse(&format!(
        "#{{'__struct__' => 'Elixir.{module}', calendar => 'Elixir.Calendar.ISO', year => 2024,
         month => 2, day => 29, hour => 23, minute => 59, second => 59, microsecond => {{0, 0}},
         utc_offset => 0, std_offset => 0}}"
    ));
    let changes = parse(&format!("#{{{changes}}}"));
    let pairs = [&fields, &changes].map(|map| map.as_map().unwrap().iter());
    Term::map(pairs.into_iter().flatten()).to_string()
}

fn decimal(sign: i32, coef: &str, exp: i64) -> String {
    format!("#{{'__struct__' => 'Elixir.Decimal', sign => {sign}, coef => {coef}, exp => {exp}}}")
}

#[test]
fn another_struct_is_named_with_its_field() {
    for module in ["NaiveDateTime", "DateTime"] {
        let other = moment(module, "");
        let text = format!("expected the struct Elixir.Date, got the struct Elixir.{module}");
        assert_eq!(read::<NaiveDate>(&other), Err(format!("field: {text}")));
        let flat = convert::<Flat<Row<NaiveDate>>>(&format!("#{{field => {other}}}"));
        assert_eq!(flat, Err(text));
    }
    let zoned = moment("DateTime", "");
    says(read::<NaiveDateTime>(&zoned), "struct Elixir.DateTime");
    says(read::<Decimal>(&zoned), "got the struct Elixir.DateTime");
    says(convert::<Range>(&zoned), "got the struct Elixir.DateTime");
    says(convert::<Ip>(&zoned), "got the struct Elixir.DateTime");
    says(convert::<Iodata>(&zoned), "got the struct Elixir.DateTime");
    says(read::<Vec<NaiveDate>>(&format!("[{zoned}]")), "field[0]: ");
}

#[test]
fn date_is_read_only_from_a_struct() {
    for text in [
        "#{calendar => 'Elixir.Calendar.ISO', year => 2024, month => 1, day => 1}",
        "[{year, 2024}, {month, 1}, {day, 1}]",
        "#{}",
        "{2024, 1, 1}",
        "<<\"2024-01-01\">>",
        "nil",
    ] {
        says(read::<NaiveDate>(text), "expected the struct Elixir.Date");
    }
    assert_eq!(read::<Option<NaiveDate>>("nil"), Ok(None));
}

#[test]
fn impossible_moments_are_errors() {
    for (changes, why) in [
        ("calendar => 'Elixir.Holocene'", "another calendar"),
        ("year => 2023", "the date does not exist"),
        ("year => 300000", "outside the range of chrono"),
        ("year => 4294969320", "field.year: "),
        ("hour => 24", "the time does not exist"),
        ("second => 60", "leap second"),
        ("microsecond => {1000000, 6}", "leap second"),
    ] {
        let naive = moment("NaiveDateTime", changes);
        says(read::<NaiveDateTime>(&naive), why);
        says(read::<DateTime<Utc>>(&moment("DateTime", changes)), why);
    }
    let last = "year => 262142, month => 12, day => 31, utc_offset => -3600";
    says(read::<DateTime<Utc>>(&moment("DateTime", last)), "year");
}

#[test]
fn both_offsets_of_a_zone_are_subtracted() {
    let zoned = moment("DateTime", "utc_offset => -18000, std_offset => 3600");
    assert_eq!(read(&zoned), Ok(utc("2024-03-01T03:59:59Z")));
}

fn utc(text: &str) -> DateTime<Utc> {
    text.parse().unwrap()
}

#[test]
fn precision_is_0_or_6_and_nanoseconds_are_truncated() {
    for (fraction, expected) in [
        ("0", term!({0, 0})),
        ("000000999", term!({0, 0})),
        ("12", term!({120_000, 6})),
        ("999999999", term!({999_999, 6})),
    ] {
        let written = write(utc(&format!("2024-01-01T00:00:00.{fraction}Z"))).unwrap();
        let microsecond = written.as_map().unwrap().get_atom("microsecond");
        assert_eq!(microsecond, Some(&expected));
    }
}

#[test]
fn leap_seconds_and_long_years_are_not_written() {
    let leap = utc("2016-12-31T23:59:60Z");
    says(write(leap), "field: Elixir has no leap seconds");
    says(write(leap.naive_utc()), "leap seconds");
    for year in [-10_000, 10_000] {
        let day = NaiveDate::from_ymd_opt(year, 1, 1).unwrap();
        let midnight = NaiveDateTime::from(day);
        says(write(day), "-9999 to 9999");
        says(write(midnight), "-9999 to 9999");
        says(write(midnight.and_utc()), "-9999 to 9999");
    }
}

#[test]
fn decimals_are_exact_or_errors() {
    let max = "79228162514264337593543950335";
    let max_with_zeros = format!("{max}000");
    for (sent, expected) in [
        (decimal(1, "150", -2), decimal(1, "150", -2)),
        (decimal(-1, "0", -1), decimal(-1, "0", -1)),
        (decimal(-1, max, -28), decimal(-1, max, -28)),
        (decimal(1, "12", 3), decimal(1, "12000", 0)),
        (decimal(1, "1000", -30), decimal(1, "10", -28)),
        (decimal(1, &max_with_zeros, -3), decimal(1, max, 0)),
        (decimal(1, "0", i32::MAX.into()), decimal(1, "0", 0)),
        (decimal(1, "0", i32::MIN.into()), decimal(1, "0", -28)),
    ] {
        assert_eq!(read::<Decimal>(&sent).and_then(write), Ok(parse(&expected)));
    }
    for (sent, why) in [
        (decimal(1, "'NaN'", 0), "no NaN or infinity"),
        (decimal(-1, "inf", 0), "no NaN or infinity"),
        (decimal(1, "79228162514264337593543950336", 0), "digits"),
        (decimal(1, &max_with_zeros, -2), "digits"),
        (decimal(1, &"7".repeat(50), -49), "digits"),
        (decimal(1, "15", -29), "digits"),
        (decimal(1, "8", 28), "digits"),
        (decimal(1, "1", i32::MAX.into()), "digits"),
        (decimal(1, "10", i32::MIN.into()), "digits"),
        (decimal(1, "1", 1 << 32), "field.exp: "),
        (decimal(1, "-1", 0), "coefficient"),
        (decimal(0, "1", 0), "sign"),
    ] {
        says(read::<Decimal>(&sent), why);
    }
}

#[test]
fn range_ends_at_the_limits_of_i64() {
    let (min, max) = (i64::MIN, i64::MAX);
    for ((first, last, step), expected) in [
        ((max - 1, max, 1), vec![max - 1, max]),
        ((min + 1, min, -1), vec![min + 1, min]),
        ((min, max, max), vec![min, -1, max - 1]),
        ((max, min, min), vec![max, -1]),
        ((1, 2, -1), vec![]),
        ((1, 2, 0), vec![]),
    ] {
        let range = Range { first, last, step };
        assert_eq!(range.size_hint(), (expected.len(), Some(expected.len())));
        assert_eq!(Vec::from_iter(range), expected);
    }
    let (first, last, step) = (min, max, 1);
    assert_eq!(Range { first, last, step }.size_hint(), (usize::MAX, None));
}

#[test]
fn range_with_step_0_is_an_error_in_both_directions() {
    let sent = "#{'__struct__' => 'Elixir.Range', first => 1, last => 2, step => 0}";
    says(convert::<Range>(sent), "step");
    let (first, last, step) = (1, 2, 0);
    assert!(to_term(&Range { first, last, step }).is_err());
}

#[test]
fn range_and_charlist_and_a_binary_as_iodata_work_under_flatten() {
    #[derive(Serialize, Deserialize, Debug, PartialEq)]
    struct All {
        range: Range,
        text: Charlist,
        data: Iodata,
    }
    let (first, last, step) = (9, 1, -2);
    let inner = All {
        range: Range { first, last, step },
        text: Charlist("été".to_owned()),
        data: Iodata(vec![255, 0].into()),
    };
    let flat = Flat { inner };
    assert_eq!(from_term(&to_term(&flat).unwrap()), Ok(flat));
}

#[test]
fn similar_terms_are_no_charlist_or_iodata_or_address() {
    for text in ["<<\"a\">>", "[55296]", "[1114112]", "[-1]", "[97|98]", "a"] {
        assert!(convert::<Charlist>(text).is_err(), "{text}");
    }
    for text in ["1", "[256]", "[-1]", "[1|2]", "[[a]]", "{1}", "[<<1:3>>]"] {
        says(convert::<Iodata>(text), "not iodata: ");
    }
    for text in [
        "\"host\"",
        "{1,2,3}",
        "{1,2,3,256}",
        "{0,0,0,0,0,0,0,65536}",
    ] {
        says(convert::<Ip>(text), "not an IP address: ");
    }
}

#[test]
fn iodata_of_100_000_levels_is_read() {
    let add = |acc, _| Term::list_with_tail([acc], "ab".into());
    let Iodata(bytes) = from_term(&(0..100_000).fold(Term::nil(), add)).unwrap();
    assert!(bytes == "ab".repeat(100_000));
}
