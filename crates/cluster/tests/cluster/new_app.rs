//! The first machine of a Fly app boots before DNS has the app.

use std::time::Duration;

use trunkline_cluster::Change;
use trunkline_discovery::DiscoverError;
use trunkline_discovery::dns::{Said, Verdict};
use trunkline_discovery::error::DnsFailure;

use crate::logs::Logs;
use crate::pretend::{Stage, answer, topology};

#[tokio::test(start_paused = true)]
async fn missing_name_of_the_own_app_is_one_note_and_warns_with_the_third_answer() {
    for (query, said, notes, warnings) in [
        ("shop.internal", Said::NoSuchName, 1, [0, 0, 1, 1]),
        ("Shop.internal.", Said::NoSuchName, 1, [0, 0, 1, 1]),
        ("shpo.internal", Said::NoSuchName, 0, [2; 4]),
        ("shop.internal", Said::Refused, 0, [2; 4]),
    ] {
        let logs = Logs::start();
        let stage = Stage::with_env(&[("FLY_APP_NAME", "shop")]);
        let (second, answers) = topology("second");
        let change = Change {
            set: vec![second],
            ..Change::default()
        };
        stage.cluster.change(change).await;

        let server = "[fdaa::3]:53".parse().unwrap();
        let error = DiscoverError::Dns {
            name: query.into(),
            why: DnsFailure::Servers {
                verdicts: vec![Verdict { server, said }],
                tried: vec![query.into()],
            },
        };
        for expected in warnings {
            stage.say(Err(error.clone())).await;
            answers.send(Err(error.clone())).await.unwrap();
            tokio::time::sleep(Duration::from_secs(5)).await;
            assert_eq!(logs.with("WARN").len(), expected, "{error}");
        }
        assert_eq!(logs.with("the app's first machine").len(), notes, "{error}");

        stage.list(&["me@h"]).await;
        answers.send(answer(&["me@h"])).await.unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(logs.with("answers again").len(), warnings[3], "{error}");
    }
}
