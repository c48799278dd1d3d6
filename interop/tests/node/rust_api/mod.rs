//! The crate `trunkline` as Rust programs use it, against Elixir.

mod elixir_types;
mod errors;
mod examples;
mod joining;
mod order;
mod overload;
mod pubsub;
mod servers;
mod service;
mod slow_calls;

use std::time::Duration;

use trunkline::{Node, NodeName};
use trunkline_interop::otp::{Epmd, Otp};
use trunkline_interop::wait;

const COOKIE: &str = "monster";
const LIMIT: Duration = Duration::from_secs(90);

/// The checks share one VM, because its start takes most of the time.
#[tokio::test(flavor = "multi_thread")]
async fn rust_api_works_with_elixir() {
    let app = App::start();
    let node = app.builder("rust").start().await.unwrap();
    node.connect(&app.name).await.unwrap();
    app.until(r#"Node.list() == [:"rust@127.0.0.1"]"#);
    servers::answers_equal_those_of_a_gen_server(&app, &node).await;
    servers::funs_and_bad_requests_get_errors(&app, &node).await;
    servers::supervisor_restarts_up_to_its_limit(&app, &node).await;
    servers::global_name_and_erl_call_reach_a_server(&app, &node).await;
    servers::remote_calls_of_global_names_answer_as_on_the_beam(&app);
    servers::singleton_follows_one_of_elixir(&app, &node).await;
    order::call_follows_a_large_cast(&app, &node).await;
    order::large_reply_precedes_the_exit(&app, &node).await;
    errors::exceptions_are_text(&app, &node).await;
    errors::peer_shows_the_log_of_an_erpc_but_not_of_our_own_calls(&app, &node).await;
    errors::exports_check_their_arguments(&app, &node);
    elixir_types::values_survive_a_round_trip(&app).await;
    errors::wrong_cookie_is_named(&app).await;
    pubsub::every_pool_group_delivers_once(&app, &node).await;
    overload::burst_of_casts_runs_whole(&app).await;
    overload::waiting_calls_are_dropped_or_refused(&app).await;
    slow_calls::callers_of_a_slow_call_notice_nothing(&app).await;
}

/// An Elixir node with the modules of `app.exs`.
struct App {
    otp: Otp,
    epmd: Epmd,
    name: NodeName,
}

impl App {
    fn start() -> Self {
        let epmd = Epmd::start().unwrap();
        let otp = Otp::start(&epmd, "app@127.0.0.1", COOKIE, &[]);
        let otp = otp.unwrap().with_elixir().unwrap();
        let name = otp.name().parse().unwrap();
        let app = Self { otp, epmd, name };
        app.run(include_str!("app.exs"));
        app
    }

    fn builder(&self, name: &str) -> trunkline::NodeBuilder<trunkline::Cookie> {
        let node = Node::builder(format!("{name}@127.0.0.1")).cookie(COOKIE);
        node.epmd_port(self.epmd.port).connect_timeout(LIMIT)
    }

    /// Runs Elixir code, which asserts by matching. `rust` is the Rust node.
    #[track_caller]
    fn run(&self, code: &str) -> String {
        let binding = "[{rust, 'rust@127.0.0.1'}]";
        let eval = format!("element(1, 'Elixir.Code':eval_string(<<{code:?}>>, {binding}))");
        self.otp.eval(&eval).unwrap()
    }

    fn until(&self, code: &str) {
        wait::until(code, LIMIT, || (self.run(code) == "true").then_some(()));
    }
}
