// Combines the events `status` and `mesh` into one list of nodes.

const compare = new Intl.Collator("en", { numeric: true }).compare;
const NO_ANSWER = {
  text: "the node is linked, but could not be read",
  cure: "if this lasts, check its load and the network",
};
// The codes of a peer that answers, but whose join is held back. Open ports don't fix the first three.
const NOT_PORTS = ["pair_cookie_mismatch", "dial_fails", "visitor"];
const HOLDS = [...NOT_PORTS, "broken_path", "dead_link", "larger_mesh", "silent", "queued"];

export function combine(status, mesh) {
  const byName = new Map();
  const named = (name) => {
    const [alive, host = ""] = name.split("@");
    if (!byName.has(name)) byName.set(name, { name, alive, host, broken: new Set() });
    return byName.get(name);
  };
  const own = named(status.node.name);
  for (const peer of [...status.topologies.flatMap((it) => it.peers), ...status.unlisted]) named(peer.node).peer = peer;
  const members = status.node.attached ? mesh.map((member) => named(member.node)) : [];
  members.forEach((node, i) => {
    node.sample = mesh[i];
    node.links = mesh[i].links && new Set(mesh[i].links.map((at) => members[at]));
  });

  const fails = (peer) => peer?.reason && !peer.missing && !HOLDS.includes(peer.reason.code);
  const failing = [...byName.values()].filter((node) => status.node.attached && fails(node.peer));
  for (const [one, other] of [...status.broken_paths, ...failing.map((node) => [own.name, node.name])]) {
    named(one).broken.add(named(other));
    named(other).broken.add(named(one));
  }

  const nodes = [...byName.values()];
  const ownLabels = Object.assign({}, ...status.topologies.map((it) => it.own_labels));
  const regionOf = (node) => {
    const labels = node === own ? ownLabels : node.peer?.labels;
    return labels?.region ?? labels?.zone;
  };
  const regions = new Map(nodes.filter(regionOf).map((node) => [node.host, regionOf(node)]));
  for (const node of nodes) {
    node.region = regions.get(node.host) ?? "";
    Object.assign(node, node === own ? ownState(status.node) : peerState(node, status.node.attached));
  }
  nodes.sort((a, b) => compare(a.region, b.region) || compare(a.host, b.host) || compare(a.name, b.name));
  nodes.forEach((node, i) => (node.number = i + 1));
  const links = pairs(nodes, "links");
  return { status, own, nodes, links, broken: pairs(nodes, "broken") };
}

function ownState({ attached, membership, reason }) {
  if (!attached) return { state: "not attached", tone: "bad", reason };
  if (!membership) return { state: "this node", tone: "good", up: true };
  return { state: membership, tone: "warn", reason: { text: "an operator took the node out", cure: "run trunkline join" } };
}

function peerState({ peer, sample, links }, attached) {
  if (!attached) return { state: "unknown", tone: "muted" };
  const state = peer?.state.replaceAll("_", " ") ?? "not listed";
  if (HOLDS.includes(peer?.reason?.code)) return { state: "held back", tone: peer.reason.lasting ? "bad" : "warn", reason: peer.reason };
  if (peer?.reason) return { state, tone: "bad", reason: peer.reason };
  if (sample && !links) return { state: "no answer", tone: "warn", reason: NO_ANSWER };
  const up = Boolean(links) || state.endsWith("connected");
  return { state, up, tone: up ? "good" : "warn" };
}

// Whether a hold explains this broken pair, so that the firewall is not at fault. The same rule as `AgentStatus::cause_of`.
export function hasCause(ends, nodes) {
  const absent = nodes.filter(({ peer }) => peer && !peer.missing && peer.state !== "connected");
  const atEnds = absent.filter((node) => ends.includes(node.name));
  return (atEnds.length ? atEnds : absent).some((node) => NOT_PORTS.includes(node.reason?.code));
}

// Each pair once, even if only one end reports it.
function pairs(nodes, relation) {
  return nodes.flatMap((a) =>
    [...(a[relation] ?? [])].filter((b) => a.number < b.number || !b[relation]?.has(a)).map((b) => [a, b]));
}

export function linkState(from, to) {
  if (from === to) return "self";
  if (from.links?.has(to)) return "linked";
  if (from.broken.has(to)) return "broken";
  return from.links ? "unlinked" : "unknown";
}
