//! Prints exceptions and exit reasons as Elixir programmers know them, on one line.

use trunkline_etf::{Map, Term};
use trunkline_proto::control_chars::is_control;

/// An exit reason. A crashed process has `{reason, stacktrace}`.
pub(crate) fn exit(reason: &Term) -> String {
    match reason.as_tuple() {
        Some([error, stack]) if top_frame(stack).is_some() => raised(error, stack),
        _ => raised(reason, &Term::nil()),
    }
}

/// An error, and the function that raised it.
pub(crate) fn raised(error: &Term, stack: &Term) -> String {
    let what = error.as_map().and_then(exception);
    let what = what.unwrap_or_else(|| error.elixir().to_string());
    one_line(&match top_frame(stack) {
        Some(function) if error.is_atom("undef") => {
            format!("(UndefinedFunctionError) function {function} is undefined")
        }
        Some(function) => format!("{what} · in {function}"),
        None => what,
    })
}

/// `(RuntimeError) boom`. An exception that computes its message shows its fields instead.
fn exception(fields: &Map) -> Option<String> {
    fields.get_atom("__exception__")?;
    let module = fields.get_atom("__struct__")?.elixir();
    if let Some(message) = fields.get_atom("message").and_then(Term::as_binary) {
        let message = String::from_utf8_lossy(message);
        return Some(format!("({module}) {}", message.trim_end()));
    }
    let shown = fields.iter().filter_map(|(key, value)| {
        let key = key.as_atom()?.as_str();
        let is_shown = !key.starts_with("__") && !value.is_atom("nil");
        is_shown.then(|| format!("{key}: {}", value.elixir()))
    });
    let mut shown: Vec<_> = shown.collect();
    shown.sort();
    Some(format!("({module}) {}", shown.join(", ")))
}

/// `Shop.price!/1`. A frame holds either the arity or the arguments.
fn top_frame(stack: &Term) -> Option<String> {
    let [module, function, args, _location] = stack.as_list()?.first()?.as_tuple()? else {
        return None;
    };
    let arity = args
        .as_list()
        .map(<[_]>::len)
        .or_else(|| args.as_byte_list().map(<[_]>::len))
        .or_else(|| args.as_u64()?.try_into().ok())?;
    let (module, function) = (module.as_atom()?.elixir(), function.as_atom()?.as_str());
    Some(format!("{module}.{function}/{arity}"))
}

/// `Shop.price!` or `:lists.sum`, for names that the program has given.
pub(crate) fn function_name(module: &str, function: &str) -> String {
    match module.strip_prefix("Elixir.") {
        Some(module) => format!("{module}.{function}"),
        None => format!(":{module}.{function}"),
    }
}

/// Escapes control characters, so that a peer's text can't forge a log line or steer a terminal.
fn one_line(text: &str) -> String {
    let mut line = String::new();
    for (count, letter) in text.chars().enumerate() {
        match letter {
            _ if count == MAX_CHARS => return line + "…",
            _ if is_control(letter) => line.extend(letter.escape_default()),
            _ => line.push(letter),
        }
    }
    line
}

/// About a screen. The error keeps the whole term.
const MAX_CHARS: usize = 2000;
