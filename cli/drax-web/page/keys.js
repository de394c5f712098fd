// @ts-check
// The key browser: one level of a directory, or the results of a search under it. It reads the rows
// that it shows again every second.

import { ask, copyShown } from "./ask.js";
import { byId, follow, html, patch } from "./dom.js";
import { grantAdvice, grantsBelow } from "./grants.js";
import { count, keyShown, query, queryParse, toBytes, toText } from "./text.js";
import { valueShow } from "./value.js";

/** @typedef {{key: string, folder: boolean, lock?: boolean}} Entry */
/** @typedef {{dir: string, find: string, wanted: number}} Listing `wanted`: rows to show */
/** @typedef {Listing & {entries: Entry[], todo: {dir: string, after: string}[], busy: boolean}}
 *   Walk one reading of a listing; `todo`: what remains to be requested */

const ROWS_A_STEP = 200;
const TYPING_MS = 150;
const search = /** @type {HTMLInputElement} */ (byId("find"));
const list = byId("entries");

/** @type {Listing} */
let listing = { dir: "", find: "", wanted: 0 };
/** The latest walk. Responses for any other are dropped. @type {Walk?} */
let walk = null;
let chosen = "";
let typing = 0;

export function keysShow() {
  const { dir = "", find = "", key = "" } = queryParse(location.hash);
  const fromValue = byId("value").contains(document.activeElement);
  const row = rowOf(chosen);
  if (dir !== listing.dir || find !== listing.find || !list.firstChild || !(key || chosen)) {
    listingBegin(dir, find);
  }
  chosen = key;
  row?.removeAttribute("aria-current");
  rowOf(key)?.setAttribute("aria-current", "true");
  byId("browser").classList.toggle("chosen", Boolean(key));
  valueShow(key, link({ dir, find }));
  if (!list.offsetParent) byId("value").focus(); // a narrow window shows the list or the value
  else if (fromValue) row?.focus();
}

/** @param {Record<string, string>} params */
function link(params) {
  return `#keys?${query(params)}`;
}

/** The directory that is listed. A search for a path covers all keys. @param {Listing} own */
function scope({ dir, find }) {
  return find.includes("/") ? "" : dir;
}

/** @param {string} key */
function rowOf(key) {
  return [...list.querySelectorAll("a")].find((row) => row.dataset.key === btoa(key));
}

/** @param {string} dir @param {string} find */
function listingBegin(dir, find) {
  const focused = Boolean(document.activeElement?.closest("#path, #entries"));
  const parts = dir.split("/").slice(0, -1);
  listing = { dir, find, wanted: 0 };
  search.value = toText(find) ?? "";
  list.replaceChildren();
  byId("path").replaceChildren(html("a", { href: link({}) }, "All keys"), ...parts.map((part, at) =>
    html("a", { href: link({ dir: `${parts.slice(0, at + 1).join("/")}/` }) },
      ...keyShown(part || "/"))));
  listingGrow(focused);
}

/** @param {boolean} focus whether to focus the first new row */
async function listingGrow(focus) {
  const first = list.childElementCount;
  listing.wanted = first + ROWS_A_STEP;
  byId("more").hidden = true;
  byId("count").replaceChildren(listing.find ? "Searching…" : "Loading…");
  const done = await listingRead(true);
  if (done && focus && document.activeElement !== search) {
    list.children[first]?.querySelector("a")?.focus();
  }
}

/**
 * Reads the listing from its start, and shows it. Returns false if a later walk has replaced it.
 * @param {boolean} early whether to show new rows as soon as they arrive
 */
async function listingRead(early) {
  /** @type {Walk} */
  const own = { ...listing, entries: [], todo: [{ dir: scope(listing), after: "" }], busy: true };
  let answer = /** @type {any} */ ({});
  let copy; // of the first response, which is the oldest
  walk = own;
  while (own.todo.length && own.entries.length < own.wanted && !answer.failure) {
    answer = await ask(`api/keys?${query({ ...own.todo[0], find: own.find })}`);
    if (own !== walk) return false;
    copy ??= answer.copy;
    if (early) copyShown("listing", copy);
    if (answer.grants) grantsTake(own, answer.grants.map(atob));
    else if (answer.entries) entriesTake(own, answer.entries, answer.after);
    if (early && own.entries.length > list.childElementCount) rowsShow(own);
  }
  own.busy = false;
  if (!answer.failure) {
    rowsShow(own);
    copyShown("listing", copy);
  }
  list.classList.toggle("old", Boolean(answer.failure));
  const more = own.todo.length > 0 || own.entries.length > own.wanted;
  byId("more").hidden = !more;
  patch(byId("more"), answer.failure ? "Try again" : "Show more");
  patch(byId("count"), ...summary(answer, more));
  return true;
}

/** @param {Walk} own @param {Entry[]} entries @param {string?} after */
function entriesTake(own, entries, after) {
  own.entries.push(...entries.map((entry) => ({ ...entry, key: atob(entry.key) })));
  if (after) own.todo[0].after = atob(after);
  else own.todo.shift();
}

/**
 * Lists the readable parts of an unreadable directory.
 * @param {Walk} own @param {string[]} grants
 */
function grantsTake(own, grants) {
  const dirs = grantsBelow(own.todo.shift()?.dir ?? "", grants);
  if (own.find.trim()) own.todo.push(...dirs.map((dir) => ({ dir, after: "" })));
  else own.entries.push(...dirs.map((key) => ({ key, folder: true })));
}

/** Adds and removes rows. The others stay, and so keep the focus. @param {Walk} own */
function rowsShow({ entries, wanted }) {
  const named = new Map(entries.slice(0, wanted).map((each) => [rowName(each), each]));
  const rows = new Map([...list.children].map((row) => [row.getAttribute("data-name"), row]));
  for (const [name, row] of rows) if (!named.has(name ?? "")) row.remove();
  let next = list.firstElementChild;
  for (const [name, entry] of named) {
    const row = rows.get(name) ?? rowMake(entry);
    markSet(row, Boolean(entry.lock));
    if (row === next) next = row.nextElementSibling;
    else list.insertBefore(row, next);
  }
}

/** @param {Element} row @param {boolean} locked */
function markSet(row, locked) {
  if (!locked) row.querySelector(".badge")?.remove();
  else if (!row.querySelector(".badge")) row.append(html("span", { class: "badge" }, "locked"));
}

/** @param {Entry} entry */
function rowName({ key, folder }) {
  return `${folder} ${btoa(key)}`;
}

/** @param {Entry} entry */
function rowMake({ key, folder }) {
  const { dir, find } = listing;
  const below = key.slice(scope(listing).length);
  const name = below ? keyShown(below) : [html("i", {}, "(no name)")];
  const row = folder ? html("a", { href: link({ dir: key }), class: "folder" }, ...name)
    : html("a", { href: link({ dir, find, key }), "data-key": btoa(key) }, ...name);
  if (!folder && key === chosen) row.ariaCurrent = "true";
  return html("li", { "data-name": rowName({ key, folder }) }, row);
}

/** @param {{failure?: string, grants?: string[]}} last @param {boolean} more */
function summary({ failure, grants }, more) {
  const rows = list.childElementCount;
  if (failure) return [failure];
  if (grants) return grantAdvice();
  if (more) return [`Showing the first ${count(rows)}`];
  if (listing.find) return [`${count(rows)} found`];
  if (rows || listing.dir) return [`${count(rows)} here`];
  return ["The store is empty. Try:", html("code", {}, "drax-cli put greeting hello")];
}

/** @param {KeyboardEvent} event */
function keyPress(event) {
  if (byId("keys").hidden || event.ctrlKey || event.altKey || event.metaKey) return;
  const stops = [search, ...list.querySelectorAll("a"), byId("more")];
  const at = stops.findIndex((stop) => stop === document.activeElement);
  const above = byId("path").querySelector("a:nth-last-child(2)");
  if (event.key === "/" && at !== 0) search.focus();
  else if (event.key === "ArrowDown" && at >= 0) stops[at + 1]?.focus();
  else if (event.key === "ArrowUp" && at > 0) stops[at - 1].focus();
  else if (event.key === "ArrowRight" && at > 0 && chosen) byId("value").focus();
  else if (event.key === "ArrowLeft" && at > 0 && above instanceof HTMLElement) above.click();
  else if (event.key === "Escape" && at !== 0 && chosen) byId("value").querySelector("a")?.click();
  else return;
  event.preventDefault();
}

follow("listing", async () => {
  if (walk && !walk.busy) await listingRead(false);
});
addEventListener("keydown", keyPress);
byId("more").addEventListener("click", () => listingGrow(true));
search.addEventListener("input", () => {
  clearTimeout(typing);
  typing = window.setTimeout(() => {
    history.replaceState(null, "", link({ dir: listing.dir, find: toBytes(search.value) }));
    keysShow();
  }, TYPING_MS);
});
