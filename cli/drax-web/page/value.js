// @ts-check
// Shows one key and its value, as text if possible and otherwise as a hex dump of its first bytes.

import { ask, byId, facts, html } from "./dom.js";
import { count, duration, hex, keyShown, query, shown, size, toText } from "./text.js";

/** @typedef {{head: string, size: number, index: number, ttl_ms: number, lease: number}} Value */

const DUMP_BYTES = 1024;
const CONTROLS_MOST = 1000; // a value with more control characters counts as binary

/** @param {string} key bytes, or empty for none @param {string} back the URL of the list */
export async function valueShow(key, back) {
  if (!key) {
    byId("value").replaceChildren(html("p", { class: "faint" }, "Choose a key to see its value."));
    return;
  }
  const body = html("div", {}); // a late response fills an element that is no longer shown
  byId("value").replaceChildren(html("a", { class: "back", href: back }, "‹ Back to the list"),
    html("h2", {}, ...keyShown(key)), body);
  const answer = await ask(`api/value?${query({ key })}`);
  body.append(...answer.failure ? [html("p", {}, answer.failure)] : parts(answer));
}

/** @param {Value} value */
function parts(value) {
  const head = atob(value.head);
  const decoded = toText(head, head.length < value.size);
  const controls = decoded?.match(/(?![\t\r\n])\p{Cc}/gu)?.length ?? 0;
  const text = controls > CONTROLS_MOST ? null : decoded;
  const bytes = text === null ? head.slice(0, DUMP_BYTES) : head;
  const rest = `Showing the first ${size(bytes.length)} of ${size(value.size)}. ` +
    "Use drax-cli get for the whole value.";
  return [
    html("dl", {}, ...facts({
      Kind: !value.size ? "empty" : text === null ? "binary" : "text",
      Size: size(value.size),
      "Changed at revision": count(value.index),
      ...value.ttl_ms && { "Expires in": duration(value.ttl_ms) },
      ...value.lease && { Lease: String(value.lease) },
    })),
    text === null ? html("pre", { class: "dump", tabindex: 0 }, dump(bytes))
      : html("pre", { tabindex: 0 }, shown(text, "\t\n")),
    bytes.length < value.size ? html("p", { class: "faint" }, rest) : "",
  ];
}

/** @param {string} bytes */
function dump(bytes) {
  return (bytes.match(/.{1,16}/gs) ?? []).map((row, at) => [
    (16 * at).toString(16).padStart(4, "0"),
    [...row].map(hex).join(" ").padEnd(47),
    row.replace(/[^ -~]/g, "."),
  ].join("  ")).join("\n");
}
