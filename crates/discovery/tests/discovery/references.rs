//! Options from variables, files and templates.

use toml::{Table, Value};
use trunkline_discovery::Env;
use trunkline_discovery::config::{BuildCx, Field};
use trunkline_discovery::strategies::{self, COMMON, Names, Strategy, TABLE, references};

use crate::support::cx;

fn with(vars: &[(&str, &str)]) -> BuildCx {
    let mut cx = cx();
    for (name, value) in vars {
        cx.env.set(name, value);
    }
    cx
}

/// The strategy's example, with `value` for `key`.
fn topology(row: &Strategy, key: &str, value: Value) -> Table {
    let mut table: Table = row.example.parse().unwrap();
    table.insert("strategy".into(), row.name.into());
    table.insert(key.into(), value);
    table
}

fn reference(kind: &str, text: &str) -> Value {
    Table::from_iter([(kind.to_owned(), text.into())]).into()
}

/// A value as a variable holds it.
fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(all) => all.iter().map(text).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}

/// Every option that is no secret, with its example.
fn options() -> impl Iterator<Item = (&'static Strategy, &'static Field, Value)> {
    TABLE.iter().flat_map(|row| {
        let fields = row.fields.iter().chain(COMMON).filter(|f| !f.secret);
        fields.map(|field| (*row, field, field.shown().unwrap().parse().unwrap()))
    })
}

/// The value of `key` after the pass, or the error.
fn resolved(options: &str, key: &str, vars: &[(&str, &str)]) -> String {
    let table = options.parse().unwrap();
    let env: Env = vars.iter().copied().collect();
    let found = references::with_sources("web", &table, &env).read(|it| Ok(it[key].to_string()));
    found.unwrap_or_else(|error| format!("{} · {}", error.what(), error.cure()))
}

/// What a user sees of a topology. An error has no origin here.
fn outcome(table: &Table, cx: &BuildCx) -> String {
    match strategies::build("web", table, cx) {
        Ok(built) => {
            let ids: Vec<_> = built.sources.iter().map(|source| &source.id).collect();
            let names = Names::of(table, &cx.env);
            format!("{ids:?} {:?} {:?} {names:?}", built.off, built.health_check)
        }
        Err(error) => error.what().split(" (from ").next().unwrap().into(),
    }
}

#[test]
fn every_option_of_every_strategy_takes_every_form() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut seen = 0;
    for (row, field, example) in options() {
        // A map takes the forms in its entries, and a list in its elements too.
        let mut places = vec![];
        match &example {
            Value::Table(all) => places.extend(all.keys().map(|key| Some(key.as_str().into()))),
            Value::Array(all) if !all.is_empty() => places.extend([None, Some(Value::from(0))]),
            _ => places.push(None),
        }
        for place in places {
            let put = |form: Value| {
                let mut whole = example.clone();
                let slot = match &place {
                    Some(Value::String(key)) => &mut whole[key],
                    Some(_) => &mut whole[0],
                    None => &mut whole,
                };
                (std::mem::replace(slot, form), whole)
            };
            let (literal, _) = put(true.into());
            let held = text(&literal);
            std::fs::write(&file, format!("{held}\n")).unwrap();
            let cx = with(&[("VALUE", &held)]);
            let defaults = [held.as_str().into(), literal].map(|default| {
                let mut form = reference("env", "UNSET");
                let entries = form.as_table_mut().unwrap();
                entries.insert("default".into(), default);
                form
            });
            let others = [
                reference("env", "VALUE"),
                reference("file", file.path().to_str().unwrap()),
                reference("template", "${VALUE}"),
            ];
            let expected = outcome(&topology(row, field.name, example.clone()), &cx);
            let others = others.into_iter().filter(|_| !held.is_empty());
            for form in others.chain(defaults) {
                let table = topology(row, field.name, put(form).1);
                assert_eq!(outcome(&table, &cx), expected, "{table}");
                let found = &references::topology("web", &table, &cx.env).table[field.name];
                let reads_itself = ["dns query", "epmd hosts"]
                    .contains(&format!("{} {}", row.name, field.name).as_str());
                assert!(*found == example || reads_itself, "{table}: {found}");
                seen += 1;
            }
        }
    }
    assert!(seen > 1_000, "only {seen} cases");
}

#[test]
fn exactly_the_options_that_take_a_list_are_split_at_commas() {
    let cx = with(&[("VALUE", "a,b")]);
    for (row, field, example) in options().filter(|(.., example)| example.is_str()) {
        let as_list = topology(row, field.name, vec![example].into());
        let takes_list = !outcome(&as_list, &cx).starts_with(&format!("{} = [", field.name));
        let table = topology(row, field.name, reference("template", "${VALUE}"));
        let found = &references::topology("web", &table, &cx.env).table[field.name];
        assert_eq!(found.is_array(), takes_list, "{table}");
    }
}

#[test]
fn every_option_names_its_unset_variable() {
    for (row, field, _) in options().filter(|(.., example)| !example.is_table()) {
        let mut table = topology(row, field.name, reference("template", "${UNSET}"));
        let error = strategies::build("web", &table, &cx()).unwrap_err();
        let what = format!("{} names $UNSET, which is not set or empty", field.name);
        assert_eq!((error.what(), error.is_elsewhere()), (&*what, true));
        table.insert("enabled".into(), false.into());
        assert!(strategies::build("web", &table, &cx()).is_ok(), "{table}");
    }
}

#[test]
fn secrets_are_left_as_they_are_written() {
    let env = Env::from_iter([("TOKEN", "hush")]);
    for row in TABLE {
        for field in row.fields.iter().filter(|field| field.secret) {
            let table = topology(row, field.name, reference("env", "TOKEN"));
            assert_eq!(references::topology("web", &table, &env).table, table);
        }
    }
}

#[test]
fn map_with_the_key_env_is_a_map() {
    for (strategy, key) in [("gce", "labels"), ("ec2", "tags"), ("http", "only")] {
        let read = |value: &str| {
            let options = format!("strategy = '{strategy}'\n{key} = {value}");
            resolved(&options, key, &[("prod", "x"), ("STAGE", "test")])
        };
        assert_eq!(read("{ env = 'prod' }"), r#"{ env = "prod" }"#);
        assert_eq!(read("{ file = 'prod' }"), r#"{ file = "prod" }"#);
        assert_eq!(read("{ env = { env = 'STAGE' } }"), r#"{ env = "test" }"#);
        let unset = read("{ color = { env = 'COLOR' } }");
        assert!(unset.starts_with(&format!("{key}.color names $COLOR")));
    }
}

#[test]
fn text_of_a_variable_is_cleaned_and_an_empty_one_is_unset() {
    let tag = |form: &str, value: &str| {
        let options = format!("strategy = 'digitalocean'\ntag_name = {form}");
        resolved(&options, "tag_name", &[("COLOR", value)])
    };
    for value in ["blue", " blue\r\n", "\u{feff}blue", "\"blue\"", "'blue'"] {
        assert_eq!(tag("{ env = 'COLOR' }", value), r#""blue""#, "{value:?}");
    }
    for value in ["", " ", "\"\""] {
        let unset = "tag_name names $COLOR, which is not set or empty · set COLOR";
        assert_eq!(tag("{ env = 'COLOR' }", value), unset);
        assert_eq!(tag("{ env = 'COLOR', default = 'x' }", value), r#""x""#);
    }
    assert_eq!(
        tag("{ env = 'COLOR' }", "blue\ngreen"),
        "tag_name has several lines (from $COLOR) · give it one value"
    );
    assert_eq!(
        tag("{ file = '/nonexistent', default = 'x' }", ""),
        r#""x""#
    );
    assert!(tag("{ file = '/', default = 'x' }", "").contains("it is a directory"));
    for form in [
        "{ evn = 'COLOR' }",
        "{ env = '$COLOR' }",
        "{ env = '' }",
        "{ env = 'COLOR', file = '/x' }",
        "{ default = 'x' }",
    ] {
        assert!(tag(form, "blue").contains("; or one of { env ="), "{form}");
    }
}

#[test]
fn templates_expand_once_and_plain_strings_never() {
    let vars = [("APP", "shop"), ("LOOP", "${APP}"), ("EMPTY", "")];
    let tag = |value: &str| {
        let options = format!("strategy = 'digitalocean'\ntag_name = {value}");
        resolved(&options, "tag_name", &vars)
    };
    assert_eq!(tag("'${APP}'"), r#""${APP}""#);
    for (template, expected) in [
        ("${APP}-${APP}.internal", "shop-shop.internal"),
        ("${EMPTY:-blue}${NONE:-}-${APP:-x}", "blue-shop"),
        ("${LOOP}", "${APP}"),
        ("$${APP} ü$", "${APP} ü$"),
    ] {
        let found = tag(&format!("{{ template = '{template}' }}"));
        assert_eq!(found, format!("{expected:?}"));
    }
    for template in ["$APP", "${APP", "${}", "${A B}", "${NONE:-${APP}}"] {
        let found = tag(&format!("{{ template = '{template}' }}"));
        assert!(found.contains("write ${NAME}"), "{template}: {found}");
    }
}

#[test]
fn element_of_a_list_is_not_split() {
    let options = "strategy = 'exec'\ncommand = ['list', { env = 'LABELS' }]";
    let found = resolved(options, "command", &[("LABELS", "a=b,c=d")]);
    assert_eq!(found, r#"["list", "a=b,c=d"]"#);
}

#[test]
fn strategy_enabled_and_sources_come_from_variables() {
    let table = "enabled = { env = 'ON' }\nsources = [{ strategy = { env = 'KIND' }, \
         query = { basename = { env = 'APP' }, query = { template = '${APP}.internal' } } }]";
    let built = |on| {
        let cx = with(&[("ON", on), ("KIND", "dns"), ("APP", "shop")]);
        outcome(&table.parse().unwrap(), &cx)
    };
    for on in ["true", "TRUE", "1", "yes", "on"] {
        assert!(built(on).contains("shop.internal/a"), "{}", built(on));
    }
    for off in ["false", "False", "0", "no", "off"] {
        assert!(built(off).contains("enabled is false"), "{off}");
    }
    assert_eq!(built("maybe"), "enabled = \"maybe\" is not allowed");
}

#[test]
fn node_basename_names_the_nodes_in_every_strategy_that_makes_names() {
    // These list whole names, which nodes or people have written.
    const WHOLE_NAMES: &str = "epmd erlang_hosts etcd gossip local_epmd postgres redis sources";
    let makes_names = |row: &&&Strategy| !WHOLE_NAMES.split(' ').any(|name| name == row.name);
    let cx = with(&[("FLY_APP_NAME", "hello")]);
    let mut aliases = std::collections::BTreeSet::new();
    for row in TABLE.iter().filter(makes_names) {
        let mut table = topology(row, "node_basename", "shop".into());
        // With `app`, a topology of `fly` is that of another application.
        table.remove("app");
        strategies::build("web", &table, &cx).expect(row.name);
        let names = Names::of(&table, &cx.env).to_string();
        assert_eq!(names, "shop@ADDRESS", "{}", row.name);
        let is_alias = |field: &&Field| field.summary == "the same as node_basename";
        if let Some(alias) = row.fields.iter().find(is_alias) {
            let mut other = table.clone();
            other.remove("node_basename");
            other.insert(alias.name.into(), "shop".into());
            assert_eq!(outcome(&other, &cx), outcome(&table, &cx));
            table.insert(alias.name.into(), "shop".into());
            assert!(outcome(&table, &cx).contains("both set"), "{table}");
            aliases.insert(alias.name);
        }
    }
    let expected =
        "app_prefix application_name appname basename kubernetes_node_basename node_username";
    assert!(expected.split(' ').eq(aliases));
}
