// Who sees whom: a table for a small cluster, one pixel for each pair in a large one.

import { byId, html, show, svg } from "./dom.js";
import { linkState } from "./model.js";

const MIN_CELL_PX = 22;
const MAX_CIRCLES = 50;
const SIGNS = { linked: "✓", broken: "✕", unlinked: "–", unknown: "?", self: "" };
const WORDS = { linked: "sees", broken: "cannot reach", unlinked: "has no link to", unknown: "has not reported on", self: "is" };
const MOVES = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1] };

const map = byId("map");
const sentence = (from, to) => `${from.name} ${WORDS[linkState(from, to)]} ${to.name}`;
let nodes = [];
let cursor;

export function drawMatrix(cluster) {
  nodes = cluster.nodes;
  const fits = nodes.length * MIN_CELL_PX < map.parentElement.clientWidth * 0.5;
  map.hidden = fits;
  byId("matrix").hidden = !fits;
  if (fits) drawTable();
  else drawPixels();
  drawMarks(cluster.broken);
  if (cursor && !fits) moveTo(...cursor);
  else show("cell", "Each row shows what one node sees.", !fits && " Point at a cell, or use the arrow keys.");
}

function drawTable() {
  const cell = (from, to) => {
    const [state, title] = [linkState(from, to), sentence(from, to)];
    return html("td", { class: state, title, "aria-label": title }, SIGNS[state]);
  };
  const name = (node) => html("th", { scope: "row", title: node.name },
    html("span", { class: "clip" }, html("span", { class: "number" }, node.number), node.name));
  show("matrix",
    html("thead", {}, html("tr", {}, html("td"),
      nodes.map((node) => html("th", { scope: "col", "aria-label": node.name }, node.number)))),
    html("tbody", {}, nodes.map((from) => html("tr", {}, name(from), nodes.map((to) => cell(from, to))))));
}

function drawPixels() {
  const canvas = map.firstElementChild;
  canvas.width = canvas.height = nodes.length;
  const style = getComputedStyle(map);
  const rgba = (state) => [...style.getPropertyValue(`--${state}`).match(/\w\w/g).map((hex) => parseInt(hex, 16)), 255];
  const colors = Object.fromEntries(Object.keys(SIGNS).map((state) => [state, rgba(state)]));
  const image = new ImageData(nodes.length, nodes.length);
  nodes.forEach((from, row) =>
    nodes.forEach((to, column) => image.data.set(colors[linkState(from, to)], 4 * (row * nodes.length + column))));
  canvas.getContext("2d").putImageData(image, 0, 0);
}

// Names the regions above their columns, and circles broken paths, which are easy to miss as single pixels.
function drawMarks(broken) {
  const percent = (cells) => `${(100 * cells) / nodes.length}%`;
  const regions = [...Map.groupBy(nodes, (node) => node.region)].filter(([name]) => name);
  const circle = (from, to) => svg("circle", { cx: percent(to.number - 0.5), cy: percent(from.number - 0.5), r: 4 });
  show("marks",
    regions.map(([name, group]) =>
      svg("foreignObject", { x: percent(group[0].number - 1), y: -24, width: percent(group.length), height: 20 },
        html("small", { class: "clip" }, name))),
    broken.slice(0, MAX_CIRCLES).flatMap(([a, b]) => [circle(a, b), circle(b, a)]));
}

function moveTo(...position) {
  cursor = position.map((at) => Math.max(0, Math.min(nodes.length - 1, Math.floor(at))));
  const [top, left, width] = [...cursor, 1].map((at) => `${(100 * at) / nodes.length}%`);
  Object.assign(byId("cursor").style, { top, left, width });
  byId("cursor").hidden = false;
  show("cell", sentence(nodes[cursor[0]], nodes[cursor[1]]));
}

map.onpointermove = map.onpointerdown = ({ offsetX, offsetY }) =>
  moveTo(...[offsetY, offsetX].map((px) => (px / map.clientWidth) * nodes.length));

map.onkeydown = (event) => {
  if (!MOVES[event.key]) return;
  event.preventDefault();
  moveTo(...MOVES[event.key].map((step, axis) => (cursor?.[axis] ?? 0) + step * (event.shiftKey ? 10 : 1)));
};
