//! Slow lines between the bridges of a lab. Some kernels lack `netem`, so each bridge has a TAP
//! device, and this process passes its frames on to all others after a delay.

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
            round_trip: watch::Sender::new(round_trip),
        });

        for (number, other) in &self.all {
            let own = lines.iter().find(|it| it.0 == *number).map(|it| it.1);
            tokio::spawn(line(Arc::clone(&region), Arc::clone(other), own));
            tokio::spawn(line(Arc::clone(other), Arc::clone(&region), own));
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
        // The first region has no line yet.
        region
            .sent
            .send((Instant::now(), frame[..length].into()))
            .ok();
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

#[cfg(test)]
mod tests {
    use std::net::TcpStream;

    use super::*;
    use crate::netns::Lab;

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
        connect()?;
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
        // The second connection needs no ARP.
        for host in [&hosts[0], &hosts[0], &hosts[1], &hosts[1]] {
            let began = Instant::now();
            host.inside(|| TcpStream::connect(address))??;
            assert!(began.elapsed() >= round_trip);
        }
        Ok(())
    }
}
