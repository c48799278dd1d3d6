// The totals, the problems with their cures, the sources, and the table of nodes.

import { byId, count, html, show } from "./dom.js";
import { hasCause } from "./model.js";

const BROKEN_PATH = {
  text: "both nodes run, but they cannot connect to each other",
  cure: "run trunkline doctor with both names, and check the firewall between their hosts",
};

const number = (n) => n?.toLocaleString() ?? "–";

function bytes(n) {
  if (!n) return "–";
  return n < 2 ** 30 ? `${Math.round(n / 2 ** 20)} MiB` : `${(n / 2 ** 30).toFixed(1)} GiB`;
}

export function drawSummary({ status, nodes, links, broken }) {
  const sum = (key) => nodes.reduce((total, node) => total + (node.sample?.[key] ?? 0), 0);
  const verdict = status.node.attached
    ? `${nodes.filter((node) => node.up).length} of ${count(nodes.length, "node")} connected`
    : "The agent is not attached to its node";
  document.title = `${verdict} · Trunkline`;
  show("verdict", verdict);
  show("own", status.node.name);
  const totals = {
    Links: number(links.length),
    Broken: number(broken.length),
    Memory: bytes(sum("memory")),
    Processes: number(sum("processes")),
  };
  show("totals", Object.entries(totals).map(([name, value]) => html("div", {}, html("dt", {}, name), html("dd", {}, value))));
  drawProblems(status, nodes);
  const sources = status.topologies.flatMap(sourceRows);
  show("sources", sources.length ? sources : html("li", { class: "muted" }, "No topology is configured."));
}

function drawProblems({ topologies, broken_paths }, nodes) {
  const problems = [
    ...topologies.map((it) => [it.name, { text: it.alarm, cure: it.cure }]),
    ...topologies.flatMap((it) => it.sources).map((it) => [it.id, { text: it.error, cure: it.cure }]),
    ...broken_paths.filter((ends) => !hasCause(ends, nodes)).map((ends) => [ends.join(" ↔ "), BROKEN_PATH]),
    ...nodes.map((node) => [node.name, node.reason]),
  ].filter(([, reason]) => reason?.text);
  byId("attention").hidden = !problems.length;
  show("attention-title", `Needs attention (${problems.length})`);
  show("problems", problems.map(([where, { text, cure }]) => html("li", {}, html("b", {}, where),
    html("div", {}, html("p", {}, text), cure && html("p", { class: "muted" }, `What to do: ${cure}`)))));
}

function sourceRows({ name, off, sources, strategy, listed }) {
  const row = (id, text) => html("li", {}, html("b", {}, id), html("p", { class: "muted" }, `${strategy} · ${text}`));
  if (off) return [row(name, `off: ${off}`)];
  const age = (ms) => (ms < 120000 ? `${Math.round(ms / 1000)} s` : `${Math.round(ms / 60000)} min`);
  return sources.map(({ id, last_answer_ms: ms }) =>
    row(id, ms === null ? "no answer yet" : `answered ${age(ms)} ago · its topology lists ${count(listed, "node")}`));
}

export function drawNodes({ nodes }) {
  const [filter, key] = [byId("node-filter").value.trim().toLowerCase(), byId("order").value];
  const shown = nodes.filter((it) => [it.name, it.region, it.state, it.reason?.code].join(" ").toLowerCase().includes(filter));
  shown.sort((a, b) => (b.sample?.[key] ?? -1) - (a.sample?.[key] ?? -1));
  show("nodes", shown.length ? shown.map(nodeRow) : html("tr", {}, html("td", { class: "muted" }, "No node matches.")));
}

function nodeRow(node) {
  const figure = (label, text) => html("td", { "data-label": label }, text);
  return html("tr", {},
    html("th", { scope: "row" }, html("span", { class: "number" }, node.number),
      html("span", {}, node.name, " ", html("small", {}, node.region))),
    html("td", {}, html("span", { class: `badge ${node.tone}` }, node.state), " ",
      html("small", {}, node.reason?.code ?? (node.peer?.health === "failing" && "health check fails"))),
    figure("Links", number(node.links?.size)),
    figure("Memory", bytes(node.sample?.memory)),
    figure("Run queue", number(node.sample?.run_queue)),
    figure("Processes", number(node.sample?.processes)));
}
