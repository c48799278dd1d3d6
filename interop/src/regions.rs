//! Slow lines between the bridges of a lab. Some kernels lack `netem`, so each bridge has a TAP
//! device, and this process passes its frames on to all others after a delay.
//!
//! Address resolution has no delay. A real host resolves only its router, so its first connection
//! to a far host takes one round trip, and not two.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{broadcast, watch};
use tokio::time::{Instant, sleep_until};
use tun_tap::Iface;

/// A line holds this many frames, and loses the oldest when more come.
const QUEUE: usize = 4096;

/// A TAP device without offloads gives no frame above its MTU and the header.
const MAX_FRAME: usize = 1514;

/// The lines end when it is dropped.
#[derive(Debug)]
pub(crate) struct Regions {
    all: BTreeMap<u8, Arc<Region>>,
    runtime: Runtime,
}

#[derive(Debug)]
struct Region {
    tap: AsyncFd<Iface>,
    sent: broadcast::Sender<(Instant, Arc<[u8]>)>,
    /// The frames of address resolution, which overtake the others.
    resolution: broadcast::Sender<Arc<[u8]>>,
    /// A line has the longer round trip of its two ends, unless it has one of its own.
    round_trip: watch::Sender<Duration>,
}

impl Regions {
    pub(crate) fn new() -> Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        let all = BTreeMap::new();
        Ok(Self { all, runtime })
    }

    /// Sets the round trip of region `n`. A new region gets its device from `open`, and its lines to
    /// the regions in `lines` have round trips of their own.
    pub(crate) fn set(
        &mut self,
        n: u8,
        round_trip: Duration,
        lines: &[(u8, Duration)],
        open: impl FnOnce() -> Result<Iface>,
    ) -> Result<()> {
        if let Some(region) = self.all.get(&n) {
            region.round_trip.send_replace(round_trip);
            return Ok(());
        }

        let tap = open()?;
        tap.set_non_blocking()?;
        let _context = self.runtime.enter();
        #[expect(
            deprecated,
            reason = "an `Iface` owns its descriptor, and never replaces it"
        )]
        let tap = AsyncFd::new(tap)?;
        let region = Arc::new(Region {
            tap,
            sent: broadcast::Sender::new(QUEUE),
            resolution: broadcast::Sender::new(QUEUE),
            round_trip: watch::Sender::new(round_trip),
        });

        for (number, other) in &self.all {
            let own = lines.iter().find(|it| it.0 == *number).map(|it| it.1);
            for (from, to) in [(&region, other), (other, &region)] {
                tokio::spawn(line(Arc::clone(from), Arc::clone(to), own));
                tokio::spawn(resolution_line(Arc::clone(from), Arc::clone(to)));
            }
        }
        tokio::spawn(read(Arc::clone(&region)));
        self.all.insert(n, region);
        Ok(())
    }
}

async fn read(region: Arc<Region>) {
    let (tap, mut frame) = (&region.tap, [0; MAX_FRAME]);
    while let Ok(length) = tap
        .async_io(Interest::READABLE, |it| it.recv(&mut frame))
        .await
    {
        let frame = Arc::from(&frame[..length]);
        // The first region has no line yet.
        if is_resolution(&frame) {
            region.resolution.send(frame).ok();
        } else {
            region.sent.send((Instant::now(), frame)).ok();
        }
    }
}

/// Whether an Ethernet frame is ARP, or a neighbor solicitation or advertisement (RFC 4861).
fn is_resolution(frame: &[u8]) -> bool {
    match frame.get(12..14) {
        Some([0x08, 0x06]) => true,
        // IPv6's next header is ICMPv6, and its type follows the 40 bytes of the header.
        Some([0x86, 0xdd]) => matches!((frame.get(20), frame.get(54)), (Some(58), Some(135 | 136))),
        _ => false,
    }
}

async fn line(from: Arc<Region>, to: Arc<Region>, own: Option<Duration>) {
    let mut frames = from.sent.subscribe();
    loop {
        // Either error is a lost frame.
        if let Ok((sent, frame)) = frames.recv().await {
            let round_trip = Duration::max(*from.round_trip.borrow(), *to.round_trip.borrow());
            sleep_until(sent + own.unwrap_or(round_trip) / 2).await;
            to.tap.get_ref().send(&frame).ok();
        }
    }
}

async fn resolution_line(from: Arc<Region>, to: Arc<Region>) {
    let mut frames = from.resolution.subscribe();
    loop {
        if let Ok(frame) = frames.recv().await {
            to.tap.get_ref().send(&frame).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, TcpStream, UdpSocket};

    use super::*;
    use crate::netns::Lab;
    use crate::wait;

    #[test]
    fn line_between_regions_has_its_round_trip_and_a_blip_interrupts_it() -> Result<()> {
        let mut lab = Lab::new()?;
        let hosts = [lab.host(1)?, lab.host(2)?];
        let round_trip = Duration::from_millis(200);
        lab.add_region(11, &[])?;
        lab.add_region(12, &[(11, round_trip)])?;
        lab.move_host(1, 11)?;
        lab.move_host(2, 12)?;

        let address = (hosts[1].private(), 80);
        let _listener = hosts[1].listen(address)?;
        let connect = || {
            let began = Instant::now();
            hosts[0].inside(|| TcpStream::connect(address))??;
            anyhow::Ok(began.elapsed())
        };
        assert!(connect()? >= round_trip);

        let (blip, mut longest) = (lab.blip(2, Duration::from_secs(3)), Duration::ZERO);
        while !blip.is_finished() {
            longest = longest.max(connect()?);
        }
        // TCP repeats a lost SYN after a second.
        assert!(longest >= Duration::from_secs(1));
        blip.join().expect("it does not panic")
    }

    #[test]
    fn connection_to_a_far_host_takes_its_round_trip() -> Result<()> {
        let mut lab = Lab::new()?;
        let hosts = [lab.host(1)?, lab.host(2)?, lab.host(3)?];
        let round_trip = Duration::from_millis(200);
        lab.set_round_trip(2, round_trip / 4)?;
        lab.set_round_trip(3, round_trip)?;

        let address = (hosts[2].private(), 80);
        let _listener = hosts[2].listen(address)?;
        for host in &hosts[..2] {
            let began = Instant::now();
            host.inside(|| TcpStream::connect(address))??;
            assert!(began.elapsed() >= round_trip);
        }
        Ok(())
    }

    #[test]
    fn address_of_a_far_host_is_resolved_without_its_round_trip() -> Result<()> {
        let mut lab = Lab::new()?;
        let (near, far) = (lab.host(1)?, lab.host(2)?);
        lab.set_round_trip(2, Duration::from_secs(3600))?;

        let pairs: [(IpAddr, IpAddr); 2] = [
            (near.private().into(), far.private().into()),
            (near.fly6().into(), far.fly6().into()),
        ];
        for (from, to) in pairs {
            let socket = near.inside(|| UdpSocket::bind((from, 0)))??;
            wait::until(
                format!("the entry of {to}"),
                Duration::from_secs(30),
                || {
                    socket.send_to(&[], (to, 9)).ok()?;
                    let entry = near.run("ip", &["neigh", "show", &to.to_string()]);
                    wait::seen(entry).ok()?.find("lladdr")
                },
            );
        }
        Ok(())
    }
}
