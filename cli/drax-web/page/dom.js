// @ts-check
// Helpers that build elements. The web UI never parses markup, so a string always becomes a text
// node.

/** @typedef {Record<string, string | number>} Attributes */
/** @typedef {Node | string} Child */

const FOLLOW_MS = 1000;
const FOLLOW_STEP_MOST_MS = 2500;

/**
 * @template {Element} T
 * @param {T} element @param {Attributes} attributes @param {Child[]} children
 */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.append(...children);
  return element;
}

/** @param {string} tag @param {Attributes} attributes @param {Child[]} children */
export function html(tag, attributes, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

/** @param {string} tag @param {Attributes} attributes @param {Child[]} children */
export function svg(tag, attributes, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/** @param {string} id */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * Sets the children of `parent`, changing only those that differ, so that a text selection survives
 * and a screen reader does not repeat itself.
 * @param {Element} parent @param {Child[]} children
 */
export function patch(parent, ...children) {
  children.forEach((child, at) => {
    const wanted = typeof child === "string" ? new Text(child) : child;
    const old = parent.childNodes[at];
    if (!old) parent.append(wanted);
    else if (!old.cloneNode().isEqualNode(wanted.cloneNode())) old.replaceWith(wanted);
    else if (old instanceof Element) patch(old, ...wanted.childNodes);
  });
  while (parent.childNodes.length > children.length) parent.lastChild?.remove();
}

/**
 * Calls `step` again and again, while the element `id` is in view. The pause grows with the time
 * that a step takes, so that a slow search does not keep the node busy.
 * @param {string} id @param {() => Promise<void>} step
 */
export async function follow(id, step) {
  for (let tookMs = 0; ;) {
    await new Promise((resolve) => setTimeout(resolve, Math.max(FOLLOW_MS, 4 * tookMs)));
    const began = performance.now();
    if (!document.hidden && byId(id).offsetParent) await step();
    tookMs = Math.min(performance.now() - began, FOLLOW_STEP_MOST_MS);
  }
}

/** The children of a <dl>. @param {Record<string, string>} named */
export function facts(named) {
  return Object.entries(named).map(([name, value]) =>
    html("div", {}, html("dt", {}, name), html("dd", {}, value)));
}
