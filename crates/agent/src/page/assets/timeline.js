// The events of the last day: a histogram for each kind, and the list.

import { byId, count, html, show, svg } from "./dom.js";

const HOUR_MS = 3600000;
const BUCKETS = 96;
const LANES = { join: "Joins", loss: "Losses", source: "Sources" };

const minute = new Intl.DateTimeFormat([], { weekday: "short", hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
const second = new Intl.DateTimeFormat([], { ...minute.resolvedOptions(), hour12: undefined, second: "2-digit" });

export function drawTimeline(entries, limit) {
  // The agent's clock may be ahead of the browser's.
  const end = Math.max(Date.now(), entries.at(-1)?.at_ms ?? 0) + 1;
  const span = byId("span").value * HOUR_MS;
  const start = end - span;
  const filter = byId("event-filter").value.trim().toLowerCase();
  const shown = entries.filter((it) => it.at_ms >= start && (!filter || `${it.kind} ${it.text}`.toLowerCase().includes(filter)));
  const ticks = [minute.format(start), minute.format(start + span / 2), "now"];
  show("lanes",
    Object.keys(LANES).flatMap((kind) => lane(kind, shown.filter((it) => it.kind === kind), start, span)),
    html("div", { class: "axis" }, ticks.map((tick) => html("span", {}, tick))));
  show("events", shown.length ? shown.slice(-limit).reverse().map(row) : html("li", { class: "muted" }, "No events."));
  byId("older").hidden = shown.length <= limit;
}

function lane(kind, entries, start, span) {
  const buckets = [...Map.groupBy(entries, (it) => Math.floor(((it.at_ms - start) / span) * BUCKETS))];
  const most = Math.max(...buckets.map(([, bucket]) => bucket.length));
  const bars = buckets.map(([x, { length }]) => {
    const height = 0.15 + (0.85 * length) / most;
    return svg("rect", { x: x + 0.15, y: 1 - height, width: 0.7, height },
      svg("title", {}, `${minute.format(start + (x * span) / BUCKETS)}: ${count(length, "event")}`));
  });
  return [
    html("p", {}, `${LANES[kind]} `, html("small", {}, entries.length.toLocaleString())),
    svg("svg", { class: kind, viewBox: [0, 0, BUCKETS, 1], preserveAspectRatio: "none", "aria-hidden": true }, bars),
  ];
}

function row({ at_ms, kind, warning, text }) {
  const [tone, label] = kind !== "other" ? [kind, kind] : warning ? ["warn", "warning"] : ["muted", "note"];
  return html("li", {}, html("time", { class: "muted" }, second.format(at_ms)),
    html("span", { class: `badge ${tone}` }, label), html("p", {}, text));
}
