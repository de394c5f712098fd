// @ts-check
// The sizes of a directory's subdirectories and keys, largest first. Counting visits every key, so
// it runs only when the visitor asks for it, and stops when the visitor leaves the view.

import { asOf, ask, copyShown } from "./ask.js";
import { byId, html, patch } from "./dom.js";
import { grantAdvice, grantsBelow } from "./grants.js";
import { count, keyShown, query, queryParse, size } from "./text.js";

/** @typedef {{keys: number, bytes: number}} Sum */
/** @typedef {Sum & {name: string, directory: boolean}} Entry */
/** @typedef {Sum & {after: string}} Position with the sum of the unfinished entry */
/** @typedef {Sum & {dir: string, count: number, largest: Entry[], next: Position?}} Tally
 *   the sum of all responses so far; `next` is null after the last one */

const ROWS_MOST = 100;
const RETRY_MS = 1000;
const button = byId("sizes-again");

/** The latest tally. Responses for any other are dropped. @type {Tally?} */
let tally = null;

export function sizesShow() {
  const { dir = "" } = queryParse(location.hash);
  // A leading slash is part of the first name, as for drax-cli du.
  const parts = dir.match(/^\/[^/]*\/|[^/]*\//g) ?? [];
  byId("sizes-path").replaceChildren(html("a", { href: link("") }, "All keys"),
    ...parts.map((part, at) => html("a", { href: link(parts.slice(0, at + 1).join("")) },
      ...keyShown(part.slice(0, -1) || "/"))));
  byId("sizes-rows").replaceChildren();
  tally = { dir, keys: 0, bytes: 0, count: 0, largest: [], next: { after: "", keys: 0, bytes: 0 } };
  tallyRun(tally);
}

/** @param {string} dir */
function link(dir) {
  return `#sizes?${query({ dir })}`;
}

/** @param {string} failure */
function retryWait(failure) {
  patch(byId("sizes-total"), failure);
  return new Promise((resolve) => setTimeout(resolve, RETRY_MS));
}

/** @param {Tally} own */
async function tallyRun(own) {
  const wanted = () => own === tally && !byId("sizes").hidden;
  button.hidden = true;
  patch(byId("sizes-time"));
  copyShown("sizes");
  let copy; // of the first response, which is the oldest
  while (own.next) {
    const { after, keys, bytes } = own.next;
    patch(byId("sizes-total"), `Counting… ${count(own.keys + keys)} keys`);
    const position = { after, keys: String(keys), bytes: String(bytes) };
    const answer = await ask(`api/sizes?${query({ dir: own.dir, ...position })}`);
    if (!wanted()) return;
    if (answer.code === 400) return endShow(answer.failure);
    if (answer.grants) return grantsShow(own, answer.grants.map(atob));
    if (answer.failure) {
      await retryWait(answer.failure);
    } else {
      answerAdd(own, answer);
      copy ??= answer.copy;
    }
    if (!wanted()) return;
  }
  rowsShow(own);
  patch(byId("sizes-time"), `as of ${asOf(copy)}`);
  if (copy.old) copyShown("sizes", copy); // otherwise, that time says enough
  const noun = own.keys === 1 ? "key" : "keys";
  endShow(`${size(own.bytes)} in ${count(own.keys)} ${noun}`);
}

/** @param {Tally} own @param {Omit<Tally, "dir">} answer with names in base64 */
function answerAdd(own, answer) {
  own.keys += answer.keys;
  own.bytes += answer.bytes;
  own.count += answer.count;
  const entries = answer.largest.map((entry) => ({ ...entry, name: atob(entry.name) }));
  // The sort is stable, and later responses have later names, so equal sizes stay in name order.
  own.largest = [...own.largest, ...entries].sort((a, b) => b.bytes - a.bytes).slice(0, ROWS_MOST);
  own.next = answer.next && { ...answer.next, after: atob(answer.next.after) };
}

/** @param {(Node | string)[]} message */
function endShow(...message) {
  patch(byId("sizes-total"), ...message);
  button.hidden = false;
}

/**
 * Links to the readable parts of an unreadable directory.
 * @param {Tally} own @param {string[]} grants
 */
function grantsShow(own, grants) {
  byId("sizes-rows").replaceChildren(...grantsBelow(own.dir, grants).map((name) =>
    html("tr", {}, html("td", { colspan: 4 }, nameLink(own.dir, name, true)))));
  endShow(...grantAdvice(),
    "That shows its values too. To see only the sizes, use drax-cli du.");
}

/** @param {string} dir @param {string} name @param {boolean} directory */
function nameLink(dir, name, directory) {
  const text = name === dir ? [html("i", {}, "(no name)")] : keyShown(name.slice(dir.length));
  if (directory) return html("a", { href: link(name), class: "folder" }, ...text);
  return html("a", { href: `#keys?${query({ dir, key: name })}` }, ...text);
}

/** @param {Tally} own */
function rowsShow(own) {
  /** @param {Node | string} name @param {Sum} sum */
  const row = (name, { keys, bytes }) => html("tr", {}, html("td", {}, name),
    html("td", {}, html("meter", { value: bytes, max: own.bytes, "aria-label": "Share" })),
    html("td", {}, size(bytes)), html("td", {}, count(keys)));
  const rest = { keys: own.keys, bytes: own.bytes };
  const rows = own.largest.map((entry) => {
    rest.keys -= entry.keys;
    rest.bytes -= entry.bytes;
    return row(nameLink(own.dir, entry.name, entry.directory), entry);
  });
  if (rest.keys) rows.push(row(html("i", {}, `${count(own.count - rows.length)} more`), rest));
  byId("sizes-rows").replaceChildren(...rows);
}

button.addEventListener("click", sizesShow);
