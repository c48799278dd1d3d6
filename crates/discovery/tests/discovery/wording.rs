//! What an option declares for code must agree with what it tells users.

use toml::Value;
use trunkline_discovery::config::{ConfigError, Form};
use trunkline_discovery::strategies::{COMMON, TABLE};

#[test]
fn form_agrees_with_the_allowed_values_and_the_example() {
    let is_duration = |text: &str| {
        let number = text.trim_end_matches(['m', 's', 'h']);
        number != text && number.parse::<u32>().is_ok()
    };
    let mut wrong = Vec::new();
    for field in TABLE.iter().flat_map(|row| row.fields).chain(COMMON) {
        let says = |words| field.allowed.contains(words);
        let shown = field.shown().map(|it| it.parse::<Value>().unwrap());
        let text = shown.as_ref().and_then(Value::as_str);
        let form = match text {
            _ if field.allowed.starts_with("a table") => Form::Table,
            _ if says("a duration") => Form::Duration,
            Some(_) if says("a list") && !field.takes_env => Form::TextOrList,
            _ => Form::Plain,
        };
        // `{ env = "prod" }` is a label.
        let takes_env = says("{ env =") && !says(r#"{ env = "prod" }"#);
        let agrees = (field.form, field.takes_env) == (form, takes_env)
            && (form == Form::Duration) == text.is_some_and(is_duration);
        wrong.extend((!agrees).then_some((field.name, field.allowed)));
    }
    assert_eq!(wrong, []);
}

#[test]
fn only_the_error_of_a_wrong_value_quotes_it_and_lists_the_right_ones() {
    let wrong = ConfigError::bad_value("web", "port", "-1", "a port");
    assert_eq!((wrong.value(), wrong.lists_values()), (Some("-1"), true));

    let missing = ConfigError::missing("web", "port", "a port");
    assert_eq!((missing.value(), missing.lists_values()), (None, false));
}
