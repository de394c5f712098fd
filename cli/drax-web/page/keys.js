// @ts-check
// The key browser: one level of a directory, or the results of a search under it.

import { ask, byId, html } from "./dom.js";
import { count, keyShown, query, queryParse, toBytes, toText } from "./text.js";
import { valueShow } from "./value.js";

/** @typedef {{key: string, folder: boolean}} Entry */
/** @typedef {{dir: string, find: string, todo: {dir: string, after: string}[]}}
 *   Listing `todo`: what remains to be requested */

const ROWS_A_STEP = 200;
const TYPING_MS = 150;
const search = /** @type {HTMLInputElement} */ (byId("find"));
const list = byId("entries");

/** The current listing. Responses for any other are dropped. @type {Listing} */
let listing = { dir: "", find: "", todo: [] };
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

/** @param {string} key */
function rowOf(key) {
  return [...list.querySelectorAll("a")].find((row) => row.dataset.key === btoa(key));
}

/** @param {string} dir @param {string} find */
function listingBegin(dir, find) {
  const focused = Boolean(document.activeElement?.closest("#path, #entries"));
  const parts = dir.split("/").slice(0, -1);
  listing = { dir, find, todo: [{ dir, after: "" }] };
  search.value = toText(find) ?? "";
  list.replaceChildren();
  byId("path").replaceChildren(html("a", { href: link({}) }, "All keys"), ...parts.map((part, at) =>
    html("a", { href: link({ dir: `${parts.slice(0, at + 1).join("/")}/` }) },
      ...keyShown(part || "/"))));
  listingGrow(focused);
}

/** @param {boolean} focus whether to focus the first new row */
async function listingGrow(focus) {
  const own = listing;
  const first = list.childElementCount;
  let answer = /** @type {any} */ ({});
  byId("more").hidden = true;
  byId("count").replaceChildren(own.find ? "Searching…" : "Loading…");
  while (own.todo.length && list.childElementCount < first + ROWS_A_STEP && !answer.failure) {
    answer = await ask(`api/keys?${query({ ...own.todo[0], find: own.find })}`);
    if (own !== listing) return;
    if (answer.grants) grantsTake(answer.grants.map(atob));
    else if (answer.entries) entriesTake(answer.entries, answer.after);
  }
  byId("more").hidden = !own.todo.length;
  byId("more").textContent = answer.failure ? "Try again" : "Show more";
  byId("count").replaceChildren(...summary(answer));
  if (focus && document.activeElement !== search) list.children[first]?.querySelector("a")?.focus();
}

/** @param {Entry[]} entries @param {string?} after */
function entriesTake(entries, after) {
  list.append(...entries.map(({ key, folder }) => rowMake({ key: atob(key), folder })));
  if (after) listing.todo[0].after = atob(after);
  else listing.todo.shift();
}

/** Lists the readable parts of an unreadable directory. @param {string[]} grants */
function grantsTake(grants) {
  const refused = listing.todo.shift()?.dir ?? "";
  const below = grants.map((grant) => `${grant}/`)
    .filter((dir) => dir.startsWith(refused) && dir !== refused);
  const dirs = below.filter((dir) => !below.some((wide) => wide !== dir && dir.startsWith(wide)));
  if (listing.find) listing.todo.push(...dirs.map((dir) => ({ dir, after: "" })));
  else list.append(...dirs.map((key) => rowMake({ key, folder: true })));
}

/** @param {Entry} entry */
function rowMake({ key, folder }) {
  const { dir, find } = listing;
  const name = key === dir ? [html("i", {}, "(no name)")] : keyShown(key.slice(dir.length));
  const row = folder ? html("a", { href: link({ dir: key }), class: "folder" }, ...name)
    : html("a", { href: link({ dir, find, key }), "data-key": btoa(key) }, ...name);
  if (!folder && key === chosen) row.ariaCurrent = "true";
  return html("li", {}, row);
}

/** @param {{failure?: string, grants?: string[]}} last */
function summary({ failure, grants }) {
  const rows = list.childElementCount;
  if (failure) return [failure];
  if (grants) {
    return ["The web UI shows only the keys that the user web can read. To show a directory to " +
      "everyone who can reach the web UI, run:",
      html("code", {}, "drax-cli user grant web --read DIR")];
  }
  if (listing.todo.length) return [`Showing the first ${count(rows)}`];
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

addEventListener("keydown", keyPress);
byId("more").addEventListener("click", () => listingGrow(true));
search.addEventListener("input", () => {
  clearTimeout(typing);
  typing = window.setTimeout(() => {
    history.replaceState(null, "", link({ dir: listing.dir, find: toBytes(search.value) }));
    keysShow();
  }, TYPING_MS);
});
