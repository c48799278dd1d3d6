// Builds and updates elements. Strings always become text, never markup.

export const byId = (id) => document.getElementById(id);
export const html = (tag, ...rest) => fill(document.createElement(tag), ...rest);
export const svg = (tag, ...rest) => fill(document.createElementNS("http://www.w3.org/2000/svg", tag), ...rest);
export const count = (n, noun) => `${n.toLocaleString()} ${noun}${n === 1 ? "" : "s"}`;

function fill(element, attributes = {}, ...children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children.flat().filter((child) => child || child === 0));
  return element;
}

// Changes only what differs, so that focus, selected text and a screen reader's position stay.
export function show(id, ...children) {
  patch(byId(id), html("div", {}, ...children));
}

function patch(target, source) {
  const present = [...target.childNodes];
  const wanted = [...source.childNodes];
  wanted.forEach((node, i) => {
    const old = present[i];
    if (!old) target.append(node);
    else if (old.isEqualNode(node)) return;
    else if (old.cloneNode().isEqualNode(node.cloneNode())) patch(old, node);
    else old.replaceWith(node);
  });
  present.slice(wanted.length).forEach((node) => node.remove());
}
