//! Typed references to servers.

use trunkline::{BoxError, Context, Error, GenServer, Reply, Term, To, atom, term};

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

    async fn try_call(&mut self, name: String, _: &mut Context) -> Result<Reply, BoxError> {
        Err(format!("{name} is unknown").into())
    }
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

#[tokio::test]
async fn error_of_try_call_is_the_callers_error_unless_its_reply_type_takes_it() {
    let node = alone().await;
    let pid = node.start_server("greeter", Greeter).await.unwrap();
    let greeter = node.server::<Greeter>(&pid);

    let error = greeter.call::<i64>("Ada".into(), LIMIT).await.unwrap_err();
    assert!(
        matches!(&error, Error::Failed { why, .. } if why == "Ada is unknown"),
        "{error}"
    );
    let reply: Result<i64, String> = greeter.call("Ada".into(), LIMIT).await.unwrap();
    assert_eq!(reply, Err("Ada is unknown".into()));
}
