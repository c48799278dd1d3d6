//! Typed references to servers.

use trunkline::{Context, GenServer, Reply, Term, To, atom, term};

use crate::node::{LIMIT, alone};

struct Doubler;

impl GenServer for Doubler {
    type Call = i64;
    type Cast = ();

    async fn call(&mut self, n: i64, _: &mut Context) -> Reply {
        (n * 2).into()
    }
}

struct Greeter;

impl GenServer for Greeter {
    type Call = String;
    type Cast = ();
}

#[tokio::test]
async fn typed_reference_takes_each_kind_of_name_and_only_it_fails_on_a_bad_request() {
    let node = alone().await;
    let name = atom!("doubler");
    let pid = node.start_server("doubler", Doubler).await.unwrap();
    node.global().register(&name, &pid).await.unwrap();
    for server in [
        node.server::<Doubler>(&pid),
        node.server(&name),
        node.server((&name, node.name())),
        node.server(To::global(&name)),
    ] {
        assert_eq!(server.call::<i64>(2, LIMIT).await.unwrap(), 4, "{server:?}");
    }

    let of_another_type = node.server::<Greeter>(&name);
    let error = of_another_type.call::<Term>("two".to_owned(), LIMIT).await;
    let error = error.unwrap_err().to_string();
    let expected = "the server :doubler does not take this request (bad_request): expected";
    assert!(error.starts_with(expected), "{error}");

    let (tag, _): (Term, Term) = node.call(&name, "two", LIMIT).await.unwrap();
    assert_eq!(tag, term!(error));
}
