//! The agent's reader of `vm.args` against that of `erl`.

use std::fs;
use std::process::Command;

use anyhow::Result;
use trunkline_interop::process::run;
use trunkline_interop::terms::Random;

#[path = "../../../crates/agent/src/release/quoting.rs"]
mod quoting;

/// There is no `-` and no `+`, so all words of a file are the values of one flag.
const LETTERS: &[u8] = b"aabbc$  \n\n\t\r\x0b\x0c##''\"\"\\\\";

const PRINT: &str =
    r#"{ok, All} = init:get_argument(sample), [io:format("~w~n", [It]) || It <- All], halt()."#;

#[test]
fn random_args_files_have_the_words_that_erl_reads() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut random = Random::from_environment();
    let mut letter = || char::from(LETTERS[random.number() as usize % LETTERS.len()]);
    let texts: Vec<String> = (0..1000)
        .map(|n| (0..n % 40).map(|_| letter()).collect())
        .collect();

    let mut erl = Command::new("erl");
    erl.current_dir(&folder).args(["-noshell", "-eval", PRINT]);
    for (n, text) in texts.iter().enumerate() {
        fs::write(folder.path().join(n.to_string()), format!("-sample {text}"))?;
        erl.arg("-args_file").arg(n.to_string());
    }

    let printed = run(&mut erl)?;
    assert_eq!(printed.lines().count(), texts.len());
    for (text, of_erl) in texts.iter().zip(printed.lines()) {
        let words = quoting::split(&quoting::without_comments(text));
        let bytes = Vec::from_iter(words.iter().map(String::as_bytes));
        assert_eq!(format!("{bytes:?}").replace(' ', ""), of_erl, "{text:?}");
    }
    Ok(())
}
