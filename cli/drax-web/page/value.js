// @ts-check
// Shows one key and keeps it up to date: its value as JSON, as text or as a hex dump of its first
// bytes, its lifetime, and its history.

import { ask, copyShown } from "./ask.js";
import { byId, facts, follow, html, patch } from "./dom.js";
import { historyBegin, historyParts, historyRead } from "./history.js";
import { jsonIndented } from "./json.js";
import { lockShown } from "./locks.js";
import { count, duration, hex, keyShown, query, shown, size, toText } from "./text.js";

/** @typedef {{head: string, size: number, index: number, ttl_ms: number, lease: number,
 *   lock: boolean, failure?: string, code?: number} & import("./locks.js").Lock} Value */
/** @typedef {{key: string, value?: Value, history: import("./history.js").History,
 *   body: Element, past: Element, reading: boolean}} View `reading`: its history is being read */

const DUMP_BYTES = 1024;
const CONTROLS_MOST = 1000; // a value with more control characters counts as binary

/** A late response fills the elements of a view that is no longer shown. @type {View?} */
let current = null;
let raw = false;

/** @param {string} key bytes, or empty for none @param {string} back the URL of the list */
export function valueShow(key, back) {
  copyShown("value");
  if (!key) {
    current = null;
    byId("value").replaceChildren(html("p", { class: "faint" }, "Choose a key to see its value."));
    return;
  }
  const [body, past] = [html("div", {}), html("div", { id: "history" })];
  current = { key, history: historyBegin(key), body, past, reading: false };
  byId("value").replaceChildren(html("a", { class: "back", href: back }, "‹ Back to the list"),
    html("h2", {}, ...keyShown(key)), body, past);
  valueRenew();
}

async function valueRenew() {
  const view = current;
  if (!view) return;
  const answer = await ask(`api/value?${query({ key: view.key })}`);
  view.value = answer;
  if (view === current) copyShown("value", answer.copy);
  valueDraw(view);
  // A key that does not exist can still have a history.
  if (view.value?.failure && view.value.code !== 404) view.past.replaceChildren();
  else historyRenew(view);
}

/** @param {View} view */
function valueDraw({ body, value }) {
  if (value) patch(body, ...value.failure ? [html("p", {}, value.failure)] : parts(value));
}

/** @param {View} view */
async function historyRenew(view) {
  if (view.reading) return;
  view.reading = true;
  for (let more = true; more && view === current;) {
    more = await historyRead(view.history) && !document.hidden;
    patch(view.past, ...historyParts(view.history));
  }
  view.reading = false;
}

/** @param {Value} value */
function parts(value) {
  const head = atob(value.head);
  const decoded = toText(head, head.length < value.size);
  const controls = decoded?.match(/(?![\t\r\n])\p{Cc}/gu)?.length ?? 0;
  const text = controls > CONTROLS_MOST ? null : decoded;
  const json = text && head.length === value.size ? jsonIndented(text) : null;
  const bytes = text === null ? head.slice(0, DUMP_BYTES) : head;
  const rest = `Showing the first ${size(bytes.length)} of ${size(value.size)}. ` +
    "Use drax-cli get for the whole value.";
  return [
    html("dl", {}, ...facts({
      Kind: !value.size ? "empty" : text === null ? "binary" : json ? "JSON" : "text",
      Size: size(value.size),
      "Changed at revision": count(value.index),
      ...value.ttl_ms && { "Expires in": duration(value.ttl_ms) },
      ...value.lease && !value.lock && { Lease: String(value.lease) },
    })),
    value.lock ? lockShown(value) : "",
    text === null ? html("pre", { class: "dump", tabindex: 0 }, dump(bytes))
      : html("pre", { tabindex: 0 }, shown(json && !raw ? json : text, "\t\n")),
    bytes.length < value.size ? html("p", { class: "faint" }, rest) : "",
    json ? html("button", { id: "raw" }, raw ? "Format JSON" : "Show as stored") : "",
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

byId("value").addEventListener("click", ({ target }) => {
  if (!current || target !== byId("raw")) return;
  raw = !raw;
  valueDraw(current);
});
follow("value", valueRenew);
