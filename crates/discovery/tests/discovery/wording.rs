//! Rewording what an option allows must not change how it is read.

use toml::Value;
use trunkline_discovery::config::{ConfigError, wording};
use trunkline_discovery::strategies::TABLE;

#[test]
fn allowed_values_agree_with_each_example() {
    let is_duration = |text: &str| {
        let number = text.trim_end_matches(['m', 's', 'h']);
        number != text && number.parse::<u32>().is_ok()
    };
    let mut wrong = Vec::new();
    for field in TABLE.iter().flat_map(|row| row.fields) {
        let agrees = match field.shown().map(|it| it.parse().unwrap()) {
            Some(Value::String(text)) => wording::takes_duration(field) == is_duration(&text),
            Some(Value::Table(_)) if field.secret => wording::takes_env(field),
            Some(Value::Table(_)) => wording::takes_table(field),
            _ => true,
        };
        wrong.extend((!agrees).then_some((field.name, field.allowed)));
    }
    assert_eq!(wrong, []);
}

#[test]
fn wrong_value_is_read_back_from_its_error() {
    let wrong = ConfigError::bad_value("web", "port", "-1", "a port");
    let quoted = wording::quoted_value(wrong.what(), "port");
    assert!(quoted.unwrap().starts_with("-1"));
    assert!(wording::lists_values(wrong.cure()));

    let missing = ConfigError::missing("web", "port", "a port");
    assert_eq!(wording::quoted_value(missing.what(), "port"), None);
    assert!(!wording::lists_values(missing.cure()));
}
