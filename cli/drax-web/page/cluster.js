// @ts-check
// The cluster view: a summary of the cluster's health, and a card for each member.

import { ask, byId, facts, html, patch } from "./dom.js";
import { pictureDraw, roleOf } from "./picture.js";
import { plotsAdd } from "./plots.js";
import { count, duration, size } from "./text.js";

/**
 * As in docs/reference/PROTOCOL.md and cli/status/collector.h.
 * @typedef {{running: boolean, connections: number}} Etcd
 * @typedef {Record<string, number> & {unreached: number[], etcd?: Etcd}} Vitals
 * @typedef {{addr: string, role: string, leader: number?, term: number, revision: number,
 *   commit: number, applied: number, version: string, node: number, no_space: boolean,
 *   problem?: string, warning?: string, vitals?: Vitals}} Status
 * @typedef {{id: number, role: string, addr: string, status?: Status, error?: string}} Member
 * @typedef {{failed: boolean, overdue: boolean}} Backup
 */

const PAUSE_MS = 400;
const PATIENCE_MS = 2500;

/** The members to draw if the node that serves this page stops responding. @type {Member[]} */
let without = [];

export async function clusterFollow() {
  for (;;) {
    if (!document.hidden) show(await ask("api/cluster", PATIENCE_MS));
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

/** @param {{failure?: string, status: Status, members: Member[], backup?: Backup}} report */
function show({ failure, status, members, backup }) {
  byId("live").classList.toggle("old", Boolean(failure));
  if (failure) {
    verdictShow("bad", "This node is not responding",
      "This is its last known status. Try the web UI of another node.");
    pictureDraw(without);
    return;
  }
  members.sort((a, b) => a.addr.localeCompare(b.addr, "en", { numeric: true }));
  const leader = members.filter((member) => roleOf(member) === "leader")
    .sort((a, b) => (b.status?.term ?? 0) - (a.status?.term ?? 0)).at(0);
  const best = leader?.status ?? status;
  verdictShow(...verdict(members, leader));
  patch(byId("here"), `connected to ${status.addr}`);
  patch(byId("notes"), ...members.flatMap(notes), ...backupNotes(backup));
  patch(byId("facts"), ...facts({
    Keys: best.vitals ? count(best.vitals.keys) : "–",
    Revision: count(best.revision),
    Term: count(best.term),
  }));
  patch(byId("members"), ...members.map((member) => card(member, best.commit)));
  pictureDraw(members, leader);
  plotsAdd(members);
  without = members.map((each) => each.id === status.node ? { ...each, status: undefined } : each);
}

/** @param {Member[]} members @param {Member} [leader] @returns {[string, string, string]} */
function verdict(members, leader) {
  const voters = members.filter((member) => member.role === "voter");
  const needed = Math.floor(voters.length / 2) + 1;
  const doctor = "Run drax-cli doctor for advice.";
  if (voters.filter((member) => member.status).length < needed) {
    return ["bad", "No quorum", `Writes need ${needed} of ${voters.length} voters. ${doctor}`];
  }
  if (!leader) return ["bad", "No leader", `Writes are waiting for an election. ${doctor}`];
  const out = members.filter(({ status }) => !status?.leader || status.no_space);
  const spare = voters.filter((member) => !out.includes(member)).length - needed;
  if (out.length) {
    const next = spare > 0 ? `The cluster is available, and can lose ${spare} more of its voters.`
      : spare === 0 ? "The cluster is available, but cannot lose another voter." : doctor;
    const verb = out.length === 1 ? "is" : "are";
    return ["warn", `${out.length} of ${members.length} members ${verb} unavailable`, next];
  }
  return ["good", members.length > 1 ? `All ${members.length} members are up` : "The node is up",
    spare ? `The cluster can lose ${spare} of its voters and stay available.`
      : "A cluster needs at least three voters to tolerate a failure."];
}

/** @param {string} tone @param {string} headline @param {string} meaning */
function verdictShow(tone, headline, meaning) {
  byId("verdict").className = tone;
  patch(byId("headline"), headline);
  patch(byId("meaning"), meaning);
  document.title = tone === "good" ? "Drax" : `${headline} · Drax`;
}

/** @param {Member} member */
function notes({ addr, status }) {
  const etcd = status?.vitals?.etcd?.running === false && "its etcd API is down";
  return [status?.problem, status?.no_space && "its disk is full", etcd, status?.warning]
    .filter(Boolean)
    .map((text) => note(addr, String(text)));
}

/** @param {Backup} [backup] */
function backupNotes(backup) {
  const problem = backup?.failed ? "the last backup failed"
    : backup?.overdue && "no backup is known from the last 36 hours";
  return problem ? [note("Backups", `${problem}. Run drax-cli doctor for advice.`)] : [];
}

/** @param {string} subject @param {string} text */
function note(subject, text) {
  return html("li", { class: "card" }, html("strong", {}, subject), `: ${text}`);
}

/** @param {Member} member @param {number} commit */
function card(member, commit) {
  const { status } = member;
  const role = roleOf(member);
  const why = member.error === "PERMISSION_DENIED" ? "Authentication failed." : "Not responding.";
  return html("li", { class: `card ${role}` },
    html("h2", {}, html("span", {}, member.addr), html("span", { class: "badge" }, role)),
    html("small", {}, `${member.role} ${member.id}`),
    status ? html("dl", {}, ...metrics(status, commit)) : html("p", {}, why));
}

/** @param {Status} status @param {number} commit */
function metrics({ applied, version, vitals }, commit) {
  return facts({
    Applied: count(applied),
    Behind: count(Math.max(0, commit - applied)),
    Release: version,
    Sync: vitals?.sync_us ? duration(vitals.sync_us / 1000) : "–",
    "Disk free": vitals ? size(vitals.disk_free_bytes) : "–",
    Memory: vitals?.memory_percent ? `${vitals.memory_percent}%` : "–",
    ...(vitals?.etcd && {
      "etcd clients": vitals.etcd.running ? count(vitals.etcd.connections) : "down",
    }),
  });
}
