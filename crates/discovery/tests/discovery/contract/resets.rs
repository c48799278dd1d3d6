//! A boot repeats a request whose connection was reset, however the source words that failure.

use tokio::net::TcpListener;

use crate::support;

#[tokio::test]
async fn reset_connection_is_transient() {
    support::ignore_stalls();
    let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = server.local_addr().unwrap();
    tokio::spawn(async move {
        // Closing a socket with unread bytes resets it.
        while let Ok((socket, _)) = server.accept().await {
            socket.peek(&mut [0]).await.unwrap();
        }
    });

    for (strategy, options) in [
        ("http", format!("url = 'http://{at}'")),
        ("http", format!("url = 'https://{at}'")),
        (
            "http",
            format!("url = 'https://api.test'\nproxy = 'http://{at}'"),
        ),
        (
            "docker",
            format!("docker_host = 'tcp://{at}'\nlabels = 'web'"),
        ),
        ("redis", format!("redis = 'redis://{at}'\nkey = 'web'")),
        ("redis", format!("redis = 'rediss://{at}'\nkey = 'web'")),
        (
            "postgres",
            format!("url = 'postgres://{at}'\nchannel_name = 'web'"),
        ),
        (
            "postgres",
            format!("url = 'postgres://{at}'\nchannel_name = 'web'\nhostname = '127.0.0.1'"),
        ),
    ] {
        let options = format!("strategy = '{strategy}'\n{options}");
        let mut running = support::start(&options, Some("app@10.0.0.1"));
        let error = running.next().await.answer.unwrap_err();
        assert!(error.is_transient(), "{options}: {error:?}");
    }
}
