use trunkline_cluster::health::Packets;

use super::*;

/// An end after two bursts, with its lost segments and the packets that it has sent and received.
fn probed(lost_segments: u32, sent: u32, received: u32) -> End {
    let packets = Packets { sent, received };
    End {
        bursts: 2,
        taken: 84,
        traffic: Some(Traffic {
            ms: 3000,
            acked_bytes: 4000,
            segments: sent / 2,
            lost_segments,
            packets,
            packets_ever: packets,
            ..Traffic::default()
        }),
        ..End::default()
    }
}

fn with(mut end: End, change: impl FnOnce(&mut Traffic)) -> End {
    change(end.traffic.as_mut().unwrap());
    end
}

/// An end that has got no acknowledgement.
fn stalled(sent: u32, received: u32) -> End {
    with(probed(4, sent, received), |it| it.acked_bytes = 0)
}

fn name(alive: char) -> NodeName {
    format!("{alive}@h").parse().unwrap()
}

fn ends(all: &[(char, char, End)]) -> Ends {
    let entry = |&(from, to, end): &(char, char, End)| ([name(from), name(to)], end);
    all.iter().map(entry).collect()
}

#[test]
fn few_retransmissions_and_readings_at_different_moments_are_no_fault() {
    assert_eq!(of_link([probed(2, 100, 100), probed(0, 100, 98)]), []);
    assert_eq!(of_link([probed(50, 9000, 6000), probed(0, 9000, 6000)]), []);
    assert_eq!(of_link([End::default(); 2]), []);
}

#[test]
fn lost_acknowledgements_do_not_blame_the_working_direction() {
    let lost = Kind::Loses {
        lost: 30,
        sent: 100,
    };
    let (a, b) = (probed(15, 100, 100), probed(8, 100, 70));
    assert_eq!(of_link([a, b]), [(true, lost)]);
    assert_eq!(of_link([b, a]), [(false, lost)]);
    assert_eq!(of_link([b, b]), [(true, lost), (false, lost)]);
}

#[test]
fn direction_is_unknown_without_the_other_end_or_with_a_late_reading() {
    let unknown = |lost, sent| [(true, Kind::Retransmits { lost, sent })];
    assert_eq!(
        of_link([probed(15, 100, 100), End::default()]),
        unknown(15, 50)
    );
    let late = with(probed(0, 1000, 1400), |it| it.ms = 2000);
    assert_eq!(of_link([probed(200, 2000, 1000), late]), unknown(200, 1000));
}

#[test]
fn stalled_link_has_a_direction_only_if_the_other_one_works() {
    assert_eq!(
        of_link([stalled(5, 0), stalled(20, 5)]),
        [(false, Kind::Blocked)]
    );
    assert_eq!(of_link([stalled(5, 0); 2]), [(true, Kind::Stalled)]);
    let backed_off = |end| with(end, |it| it.packets = Packets::default());
    assert_eq!(
        of_link([stalled(30, 20), stalled(20, 10)].map(backed_off)),
        [(true, Kind::Blocked)]
    );
    assert_eq!(
        of_link([stalled(90, 84), probed(0, 84, 84)]),
        [(true, Kind::DataBlocked)]
    );
}

#[test]
fn full_link_gets_all_bursts_and_is_judged_by_the_last() {
    let other = probed(0, 900, 900);
    let judge = |bursts: &[(u64, u64)]| {
        let mut end = End {
            traffic: other.traffic,
            ..End::default()
        };
        for &(taken, refused) in bursts {
            end.add_burst(taken, refused, false);
        }
        let ends = ends(&[('a', 'b', end), ('b', 'a', other)]);
        let goes_on = is_unclear(&ends, &name('b'), &name('a'));
        (goes_on, of_link([end, other]))
    };
    assert_eq!(judge(&[(0, 24)]), (true, vec![]));
    assert!(judge(&[(0, 24), (2, 58)]).0);
    assert_eq!(judge(&[(0, 24), (2, 58), (50, 10)]), (false, vec![]));
    let bytes_per_s = Some(1333);
    assert_eq!(
        judge(&[(0, 24), (2, 58), (2, 58), (2, 58)]).1,
        [(true, Kind::Saturated { bytes_per_s })]
    );
}

#[test]
fn link_that_ends_during_the_probe_is_one_fault() {
    let closed = End {
        is_closed: true,
        ..End::default()
    };
    for other in [closed, stalled(5, 0), probed(0, 24, 24)] {
        let ends = ends(&[('a', 'b', other), ('b', 'a', closed)]);
        let from = name('a');
        let to = name('b');
        let kind = Kind::Closed;
        assert!(!is_unclear(&ends, &from, &to));
        assert_eq!(faults(&ends), [Fault { from, to, kind }]);
    }
}

#[test]
fn only_link_with_a_loss_gets_more_messages() {
    let first = |lost| End {
        bursts: 1,
        ..probed(lost, 48, 48)
    };
    let unclear = |ab| {
        let ends = ends(&[('a', 'b', ab), ('b', 'a', probed(0, 48, 48))]);
        is_unclear(&ends, &name('a'), &name('b'))
    };
    assert!(!unclear(first(0)));
    assert!(unclear(first(1)));
    assert!(!unclear(probed(1, 160, 160)));
    assert!(unclear(probed(5, 20, 20)));
}

#[test]
fn frozen_node_dead_host_and_bad_link_are_told_apart() {
    let explain = |towards: &[End]| {
        let links = ('a'..).zip(towards).map(|(peer, end)| (peer, 'z', *end));
        let ends = ends(&Vec::from_iter(links));
        let mut faults = faults(&ends);
        (silence(&name('z'), &ends, &mut faults), faults.len())
    };
    let sound = probed(0, 24, 24);
    let dead = stalled(5, 0);
    let unread = with(stalled(1, 1), |it| it.is_window_closed = true);
    let sending = with(sound, |it| it.received_bytes = 4);
    assert_eq!(explain(&[sound, unread]), (Silence::Frozen, 0));
    assert_eq!(explain(&[unread]), (Silence::Frozen, 0));
    assert_eq!(explain(&[sound, dead]), (Silence::Frozen, 1));
    assert_eq!(explain(&[sound, sending]), (Silence::Busy, 0));
    assert_eq!(explain(&[dead, dead]), (Silence::Gone, 0));
    assert_eq!(explain(&[dead]), (Silence::BadLinks, 1));
    assert_eq!(explain(&[probed(9, 50, 40)]), (Silence::BadLinks, 1));
    assert_eq!(explain(&[End::default()]), (Silence::Unknown, 0));
}
