//! What the page shows while something is wrong in a connected cluster.

use anyhow::Result;
use rustix::process::Signal;
use serde_json::json;
use trunkline_interop::agent::Place;
use trunkline_interop::netns::Lab;
use trunkline_interop::otp::Release;
use trunkline_interop::wait;

use super::browser::{Browser, PATIENCE};
use super::{COOKIE, PAGE, agent, cell, name, node};

#[test]
fn page_shows_a_long_mailbox_a_flooded_link_a_frozen_node_and_a_leave() -> Result<()> {
    let lab = Lab::new()?;
    let [a, b, c] = &[lab.host(1)?, lab.host(2)?, lab.host(3)?];
    let own = node(a)?;
    let sender = node(b)?;
    let crowded = node(c)?;
    let connect = "true = net_kernel:connect_node('app@10.20.0.2')";
    wait::until("a link", PATIENCE, || crowded.eval(connect).ok());
    crowded.eval("[spawn(timer, sleep, [infinity]) || _ <- lists:seq(1, 100000)], ok")?;
    sender.eval(
        "register(deaf, spawn(timer, sleep, [infinity])),
         lists:zipwith(fun erlang:send/2, lists:duplicate(120000, deaf), lists:seq(1, 120000)), ok",
    )?;
    let _agent = agent(a, "", &[a, b, c])?;
    let browser = Browser::start(a)?;
    browser.open(PAGE)?;
    browser.shows("#problems", "120,000 messages wait for deaf")?;
    browser.shows("#nodes [data-label=Mailbox] .bad", "▲ 120,000")?;
    browser.shows("#nodes [data-label=OTP]", &Release::default().to_string())?;
    browser.shows(&cell(b, "sees", c), "✓")?;
    let unread = "return [...document.querySelectorAll('#nodes tr:has(.unread)')]
        .map(row => [row.cells[0].innerText.includes('0.3'), row.querySelector('.unread').parentElement.dataset.label])";
    browser.until(unread, &json!([[true, "Mailbox"]]))?;

    // The sender's answers wait behind the flood, so only a way through `c` shows its row.
    let shape = "qdisc add dev eth0 root tbf rate 1mbit burst 32kb latency 50ms";
    b.run("tc", &Vec::from_iter(shape.split(' ')))?;
    own.eval("register(sink, spawn(fun Drop() -> receive _ -> Drop() end end))")?;
    sender.eval(
        "Data = binary:copy(<<0>>, 65536),
         register(flood, spawn(fun Send() -> {sink, 'app@10.20.0.1'} ! Data, Send() end))",
    )?;
    browser.shows("#matrix tr:nth-child(2) td:nth-child(2)", "!")?;
    browser.shows("#problems", &format!("{} → {}", name(b), name(a)))?;
    browser.shows("#link-figures .bad", "of 1 MiB")?;
    browser.audit()?;
    sender.eval("exit(whereis(flood), kill)")?;
    b.run("tc", &["qdisc", "del", "dev", "eth0", "root"])?;

    own.signal(Signal::STOP);
    browser.shows("#verdict", "The node does not answer")?;
    browser.shows("#problems", "alarm, for ")?;
    let totals =
        "return [...document.querySelectorAll('#totals dd')].map(it => it.innerText).join('')";
    browser.until(totals, &json!("?????"))?;
    own.signal(Signal::CONT);
    browser.shows("#verdict", "3 of 3 nodes connected")?;

    sender.eval("exit(whereis(deaf), kill)")?;
    let left = Place::new(a, &name(a), COOKIE).say(&["leave"])?;
    assert_eq!(left.code, 0, "{}", left.err);
    browser.shows("#verdict", "This node has left")?;
    browser.until(
        "return document.querySelector('#attention').hidden",
        &json!(true),
    )
}
