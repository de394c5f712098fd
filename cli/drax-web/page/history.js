// @ts-check
// The recent changes of one key, newest first.

import { ask } from "./ask.js";
import { html } from "./dom.js";
import { bytesShown, count, query, shown, size, toText, utc } from "./text.js";

/** @typedef {{type: string, index: number, time?: number, by?: string, head: string,
 *   size: number, parts?: Part[]}} Change */
/** @typedef {{kind: string, head: string, tail?: string, size: number}} Part */
/** @typedef {{key: string, changes: Change[], first: number, next: number, complete: boolean,
 *   failure?: string}} History `next`: the first revision that has not been read */

const CHANGES_MOST = 50;

/** @param {string} key bytes @returns {History} */
export function historyBegin(key) {
  return { key, changes: [], first: 0, next: 0, complete: false };
}

/**
 * Reads the next page of changes. Returns whether there are more.
 * @param {History} self
 */
export async function historyRead(self) {
  const from = self.next ? String(self.next) : "";
  const last = String(self.changes.at(-1)?.index ?? "");
  const page = await ask(`api/history?${query({ key: self.key, from, last })}`);
  self.failure = page.failure;
  if (page.failure) return false;
  self.changes = [...self.changes, ...page.events].slice(-CHANGES_MOST);
  self.first = page.first;
  self.next = page.next;
  self.complete ||= page.next > page.revision;
  return page.next <= page.revision;
}

/** @param {History} self */
export function historyParts(self) {
  const heads = ["Revision", "Time (UTC)", "User", "Value"].map((name) => html("th", {}, name));
  const table = html("table", {}, html("thead", {}, html("tr", {}, ...heads)),
    html("tbody", {}, ...self.changes.map(row).reverse()));
  return [
    html("h3", {}, "History"),
    self.complete && !self.failure && self.changes.length ? table : "",
    html("p", { class: "faint" }, note(self)),
  ];
}

/** @param {History} self */
function note({ failure, complete, changes, first }) {
  if (failure) return "The history cannot be read now. Reading it needs a quorum.";
  if (!complete) return "Loading…";
  if (changes.length === CHANGES_MOST) {
    return `Showing the last ${CHANGES_MOST} changes. Use drax-cli history for more.`;
  }
  const kept = `This node keeps the changes from revision ${count(first)} on.`;
  return changes.length ? kept : `No recent changes. ${kept}`;
}

/** @param {Change} change */
function row(change) {
  return html("tr", {}, html("td", {}, count(change.index)),
    html("td", {}, change.time ? utc(1000 * change.time) : "–"),
    html("td", {}, change.by ?? "–"), html("td", {}, summary(change)));
}

/** @param {Change} change */
function summary(change) {
  if (change.type !== "put") return html("i", {}, change.type === "expire" ? "expired" : "deleted");
  if (change.parts?.every(({ kind }) => kind === "same")) return html("i", {}, "the same value");
  if (change.parts) return html("code", {}, ...change.parts.map(partShown));
  const head = atob(change.head);
  const cut = head.length < change.size;
  const text = toText(head, cut);
  if (!text) return html("i", {}, change.size ? `binary, ${size(change.size)}` : "empty");
  return html("code", {}, shown(text), cut ? "…" : "");
}

/** @param {Part} part */
function partShown({ kind, head, tail }) {
  const tag = { removed: "del", added: "ins" }[kind] ?? "span";
  const gap = tail ? [html("i", {}, " … "), bytesShown(atob(tail))] : [];
  return html(tag, {}, bytesShown(atob(head)), ...gap);
}
