//! A stream of changes that says nothing may have stalled. It is replaced within a minute, and the
//! last answer is not repeated meanwhile.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::stand_ins::{Mode, stand_in};
use crate::support;

/// The strategies that follow a stream. Their stand-ins accept it and then stay silent, as a
/// stalled relay does.
const STREAMS: [&str; 2] = ["docker", "kubernetes"];

const MINUTE: Duration = Duration::from_secs(60);

#[tokio::test]
async fn silent_stream_is_replaced_within_a_minute_and_is_no_answer() {
    support::fast_clock();
    for name in STREAMS {
        for interval in ["5s", "1h"] {
            let (options, _server) = stand_in(name, Mode::Good).await.unwrap();
            let options =
                format!("strategy = '{name}'\npolling_interval = '{interval}'\n{options}");
            let mut running = support::start(&options, Some("app@10.0.0.9"));
            let mut asked = 0;
            for round in 0..3 {
                let since = Instant::now();
                let report = timeout(MINUTE, running.reports.recv()).await;
                let what = format!("{name} at {interval}, {round}: {:?}", since.elapsed());
                report.expect(&what).unwrap().answer.expect(&what);
                let requests = running.handles[0].meter().usage().requests;
                assert!(requests > asked, "{what}: a report without a request");
                asked = requests;
            }
        }
    }
}
