//! Health checks run concurrently, support both address families, and name the reason of each
//! failure.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::net::TcpListener;
use trunkline_discovery::HealthCheck;
use trunkline_discovery::health::Verdict;

fn check(port: u16, timeout: &str) -> HealthCheck {
    let text = format!("type = 'tcp'\nport = {port}\ntimeout = '{timeout}'\n");
    toml::from_str(&text).unwrap()
}

async fn passes_while_open(ip: IpAddr) {
    let listener = TcpListener::bind((ip, 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    assert_eq!(check(port, "5s").check(ip).await, Verdict::Pass);
    drop(listener);
    let refused = check(port, "5s").check(ip).await;
    let address = SocketAddr::new(ip, port);
    let error = std::io::Error::from(rustix::io::Errno::CONNREFUSED);
    assert_eq!(refused, Verdict::Fail(format!("tcp {address}: {error}")));
}

#[tokio::test]
async fn open_port_passes() {
    passes_while_open([127, 0, 0, 1].into()).await;
}

mod system_ipv6 {
    #[tokio::test]
    #[ignore = "needs ::1: cargo xtask test system"]
    async fn open_port_passes() {
        super::passes_while_open("::1".parse().unwrap()).await;
    }
}

/// Forty dead peers take as long as one.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn checks_run_side_by_side() {
    use std::time::Instant;

    use tokio::net::{TcpSocket, TcpStream};

    // The backlog is full, so Linux drops further connections.
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let listener = socket.listen(0).unwrap();
    let address = listener.local_addr().unwrap();
    let short = Duration::from_millis(200);
    let mut fill = Vec::new();
    while let Ok(connected) = tokio::time::timeout(short, TcpStream::connect(address)).await {
        fill.push(connected.unwrap());
    }
    let check = check(address.port(), "500ms");
    let begin = Instant::now();
    let checks = (0..40).map(|_| check.check(address.ip()));
    for verdict in futures_util::future::join_all(checks).await {
        assert_eq!(
            verdict,
            Verdict::Fail(format!("tcp {address}: no answer within 500 ms"))
        );
    }
    assert!(
        begin.elapsed() < 40 * Duration::from_millis(500),
        "one after another"
    );
}

#[test]
fn defaults_and_what_is_refused() {
    let check: HealthCheck = toml::from_str("type = 'tcp'\nport = 80\n").unwrap();
    let (rise, fall) = (check.rise.get(), check.fall.get());
    assert_eq!(
        (check.timeout.get(), rise, fall),
        (Duration::from_millis(500), 1, 3)
    );
    for text in [
        "port = 80",
        "type = 'tcp'",
        "type = 'udp'\nport = 80",
        "type = 'tcp'\nport = 0",
        "type = 'tcp'\nport = 80\nrise = 0",
        "type = 'tcp'\nport = 80\nprot = 1",
    ] {
        assert!(toml::from_str::<HealthCheck>(text).is_err(), "{text}");
    }
}
