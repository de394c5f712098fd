// @ts-check
// Who holds a lock and who waits: for one key, and in the view of all locks.

import { ask, copyShown } from "./ask.js";
import { byId, follow, html, patch } from "./dom.js";
import { grantAdvice, grantsBelow } from "./grants.js";
import { bytesShown, count, duration, keyShown, query, shown } from "./text.js";

/** As `lock_list` in docs/reference/PROTOCOL.md.
 * @typedef {{host?: string | {base64: string}, pid?: number, age_ms?: number, user?: string}} Party
 * @typedef {{token: number, holder: Party, waiters: Party[], waiting: number}} Lock */

/** For example "web-1, pid 7, for 3 min". @param {Party} party */
function partyShown({ host, pid, age_ms, user }) {
  const name = typeof host === "object" ? bytesShown(atob(host.base64))
    : shown(host || "unknown host");
  return [html("strong", {}, name), pid ? `, pid ${pid}` : "",
    ...user ? [", user ", shown(user)] : [],
    age_ms === undefined ? "" : `, for ${duration(age_ms)}`];
}

/** @param {Lock} lock */
export function lockShown({ token, holder, waiters, waiting }) {
  const rest = waiting - waiters.length;
  return html("div", { id: "lock" },
    html("h3", {}, `Lock, with token ${token}`),
    html("p", { id: "holder" }, "Held by ", ...partyShown(holder)),
    html("h3", {}, waiting ? `${count(waiting)} waiting, in this order` : "Nobody waits"),
    html("ol", {}, ...waiters.map((waiter) => html("li", {}, ...partyShown(waiter)))),
    rest ? html("p", { class: "faint" }, `and ${count(rest)} more`) : "");
}

/** @param {Lock & {key: string}} lock with its key in base64 */
function row({ key: encoded, holder, waiting }) {
  const key = atob(encoded);
  const href = `#keys?${query({ dir: key.slice(0, key.lastIndexOf("/") + 1), key })}`;
  return html("li", {}, html("a", { href }, ...keyShown(key)),
    html("span", {}, ...partyShown(holder)),
    html("span", { class: waiting ? "badge warn" : "faint" }, `${count(waiting)} waiting`));
}

export async function locksShow() {
  const first = await ask("api/locks");
  const dirs = first.grants ? grantsBelow("", first.grants.map(atob)) : [];
  const answers = [first];
  for (const dir of dirs) answers.push(await ask(`api/locks?${query({ dir })}`));
  const failure = answers.find((answer) => answer.failure)?.failure;
  byId("held").classList.toggle("old", Boolean(failure));
  if (failure) return patch(byId("locks-total"), failure);
  const locks = answers.flatMap((answer) => answer.locks ?? []).sort((a, b) => a.token - b.token);
  const total = answers.some((answer) => answer.more)
    ? `Showing ${count(locks.length)} of the locks. Use drax-cli locks for all of them. `
    : `${count(locks.length)} ${locks.length === 1 ? "lock is" : "locks are"} held. `;
  copyShown("locks", first.copy);
  patch(byId("held"), ...locks.map(row));
  patch(byId("locks-total"), total, ...first.grants ? grantAdvice() : []);
}

follow("locks", locksShow);
