//! Code from the released guide. It needs type inference, which a signature doesn't check.
#![expect(dead_code, reason = "the code only has to compile")]

mod call_elixir {
    use std::time::Duration;
    use trunkline::{Atom, Error, Node, NodeName, To, atom, term};

    async fn shop(node: &Node, app: &NodeName) -> Result<(), Error> {
        let (stock, limit) = ((&atom!("Elixir.Shop.Stock"), app), Duration::from_secs(5));
        node.send(stock, term!(clear)).await?;
        node.cast(stock, term!({put, "apples", 5})).await?;
        let _left: Result<u32, Atom> = node.call(stock, term!({take, "apples", 3}), limit).await?;
        let _upper: String = node
            .erpc(app, "Elixir.String", "upcase", ("apples",), limit)
            .await?;
        match node
            .call::<u32>(To::global(atom!("scheduler")), term!(jobs), limit)
            .await
        {
            Err(error) if error.is_timeout() => println!("the scheduler is busy"),
            jobs => println!("{} jobs", jobs?),
        }
        Ok(())
    }
}

mod export_a_function {
    use trunkline::{Bytes, Node};

    fn export(node: &Node) {
        node.export("Elixir.Calc", "add", async |(a, b): (i64, i64)| a + b);
        node.export("Elixir.Calc", "zeros", async |size: u16| {
            Bytes::from(vec![0; size.into()])
        });
        node.try_export("Elixir.Calc", "parse", async |text: String| {
            text.parse::<i64>()
        });
    }
}

mod share_state {
    use anyhow::Context;
    use std::{collections::HashMap, sync::Arc};
    use trunkline::{Node, tokio::sync::RwLock};

    type Prices = Arc<RwLock<HashMap<String, u32>>>;

    async fn price(prices: Prices, item: String) -> anyhow::Result<u32> {
        Ok(*prices.read().await.get(&item).context("no such item")?)
    }

    fn export(node: &Node, prices: Prices) {
        node.try_export("Elixir.Prices", "get", move |item| {
            price(prices.clone(), item)
        });
    }
}

mod compute_or_block {
    use trunkline::{Bytes, Node};

    fn export(node: &Node) {
        node.export_blocking("Elixir.Calc", "sum_to", 4, |n: u32| {
            (1..=n).map(u64::from).sum::<u64>()
        });
        node.try_export_blocking("Elixir.Report", "read", 16, |()| {
            std::fs::read("report.pdf").map(Bytes::from)
        });
    }
}

mod server_with_a_timer {
    use std::time::Duration;
    use trunkline::{BoxError, Context, GenServer, Message, Reply, Timer, atom};

    /// Adds up numbers. Prints the total a second after the last change, and resets it every hour.
    struct Sum {
        total: i64,
        print: Option<Timer>,
    }

    impl GenServer for Sum {
        type Call = String;
        type Cast = ();

        async fn init(&mut self, cx: &mut Context) {
            cx.send_interval(atom!("reset"), Duration::from_secs(3600));
        }

        async fn try_call(&mut self, text: String, cx: &mut Context) -> Result<Reply, BoxError> {
            self.total += text.parse::<i64>()?;
            if let Some(earlier) = self
                .print
                .replace(cx.send_after(atom!("print"), Duration::from_secs(1)))
            {
                earlier.cancel();
            }
            Ok(self.total.into())
        }

        async fn info(&mut self, message: Message, _: &mut Context) {
            match message.into_term() {
                message if message.is_atom("print") => println!("{}", self.total),
                message if message.is_atom("reset") => self.total = 0,
                _ => {}
            }
        }
    }
}

mod limits {
    fn builder() -> trunkline::NodeBuilder {
        trunkline::Node::builder("rust@10.0.0.5")
            .max_message_size(512 << 20)
            .max_mailboxes(2 << 30)
            .max_calls(200)
            .port_range(9100..=9110)
    }
}

mod plain_terms {
    use trunkline::{Node, low_level::core_node::Exception, term};

    fn export(node: &Node) {
        node.core()
            .export("Elixir.Pair", "swap", async |args, _process| {
                match &args[..] {
                    [a, b] => Ok(term!({(b), (a)})),
                    _ => Err(Exception::Error(term!(undef))),
                }
            });
    }
}

mod terms {
    use trunkline::{ConvertError, from_term, to_term};

    #[derive(serde::Serialize, serde::Deserialize)]
    #[serde(rename = "Elixir.Thumb")]
    struct Thumb {
        path: String,
        width: u32,
    }

    fn copy(thumb: &Thumb) -> Result<Thumb, ConvertError> {
        let term = to_term(thumb)?;
        from_term(&term)
    }
}

mod dates_and_decimals {
    use chrono::{DateTime, NaiveDate, Utc};
    use rust_decimal::Decimal;
    use serde::{Deserialize, Serialize};

    #[derive(Serialize, Deserialize)]
    #[serde(rename = "Elixir.Invoice")]
    struct Invoice {
        #[serde(with = "trunkline::elixir")]
        amounts: Vec<Decimal>,

        #[serde(with = "trunkline::elixir", default)]
        paid_at: Option<DateTime<Utc>>,
    }

    // An argument or a result can't carry the attribute, so wrap it in a newtype.
    #[derive(Serialize, Deserialize)]
    struct Day(#[serde(with = "trunkline::elixir")] NaiveDate);

    fn export(node: &trunkline::Node) {
        node.export("Elixir.Billing", "paid?", async |invoice: Invoice| {
            invoice.paid_at.is_some()
        });
        node.export("Elixir.Billing", "next_day", async |Day(day)| {
            day.succ_opt().map(Day)
        });
    }
}

mod ranges_and_charlists {
    use trunkline::elixir::{Charlist, Iodata, Ip, Range};

    fn export(node: &trunkline::Node) {
        node.export("Elixir.Kit", "sum", async |range: Range| range.sum::<i64>());
        node.export("Elixir.Kit", "upcase", async |Charlist(text)| {
            Charlist(text.to_uppercase())
        });
        node.export("Elixir.Kit", "size", async |Iodata(bytes)| bytes.len());
        node.export("Elixir.Kit", "loopback?", async |Ip(address)| {
            address.is_loopback()
        });
    }
}

mod merged_subscriptions {
    use futures_util::{StreamExt, stream};
    use trunkline::{Error, Node};

    #[derive(serde::Deserialize)]
    struct Order {
        item: String,
    }

    async fn pack(node: &Node) -> Result<(), Error> {
        let web = node.subscribe::<Order>("Shop.PubSub", "orders:web").await?;
        let phone = node
            .subscribe::<Order>("Shop.PubSub", "orders:phone")
            .await?;
        let mut orders = stream::select(web, phone);
        while let Some(order) = orders.next().await {
            let Ok(order) = order else { continue };
            node.broadcast("Shop.PubSub", "packed", order.item).await?;
        }
        Ok(())
    }
}

mod push_to_a_channel {
    use trunkline::{Error, Node};

    #[derive(serde::Serialize)]
    struct Sold {
        item: String,
        total: u64,
    }

    async fn push(node: &Node, sold: Sold) -> Result<(), Error> {
        node.endpoint_broadcast("Shop.PubSub", "shop:sales", "sold", sold)
            .await
    }
}
