// @ts-check
// The cluster view: the cluster's health, doctor's findings, and a card for each member.

import { ask, byId, facts, html, patch } from "./dom.js";
import { pictureDraw, roleOf } from "./picture.js";
import { plotsAdd } from "./plots.js";
import { count, duration, relative, size } from "./text.js";

/**
 * As in docs/reference/PROTOCOL.md, cli/status/collector.h, cli/status/verdict.h and
 * cli/drax-web/checkup.h.
 * @typedef {Record<string, number> & {running: boolean}} Etcd
 * @typedef {Record<string, number> & {unreached: number[], etcd?: Etcd}} Vitals
 * @typedef {{addr: string, role: string, leader: number?, term: number, revision: number,
 *   commit: number, applied: number, version: string, node: number, vitals?: Vitals}} Status
 * @typedef {{id: number, role: string, addr: string, status?: Status, error?: string,
 *   unhealthy?: string, name?: string, learner?: string}} Member
 * @typedef {{kind: string, members: number, unhealthy: number, voters: number, quorum: number,
 *   spare: number, wanted: number}} Verdict
 * @typedef {{failed: boolean, overdue: boolean, time_s: number}} Backup
 * @typedef {{finding: string, node?: string, text: string}} Finding
 * @typedef {{time_s: number, findings: Finding[]}} Checkup
 */

const PAUSE_MS = 400;
const PATIENCE_MS = 2500;
const CERTIFICATES = { cert_expiry_s: "Server", ca_expiry_s: "CA", client_expiry_s: "Client" };

/** The members to draw if the node that serves this page stops responding. @type {Member[]} */
let without = [];

export async function clusterFollow() {
  for (;;) {
    if (!document.hidden) show(await ask("api/cluster", PATIENCE_MS));
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

/**
 * @param {{failure?: string, status: Status, members: Member[], verdict: Verdict, backup?: Backup,
 *   checkup?: Checkup}} report
 */
function show({ failure, status, members, verdict, backup, checkup }) {
  if (checkup) checkup.findings = checkup.findings.filter((each) => !isOver(each, members));
  byId("live").classList.toggle("old", Boolean(failure));
  byId("checkup").hidden = !checkup?.findings.length;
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
  const nowMs = status.vitals?.time_ms ?? Date.now(); // the browser's clock may be wrong
  verdictShow(...verdictWords(verdict, checkup));
  patch(byId("here"), `connected to ${status.addr}`);
  if (checkup) checkupShow(checkup, nowMs);
  patch(byId("facts"), ...facts({
    Keys: best.vitals ? count(best.vitals.keys) : "–",
    Revision: count(best.revision),
    Term: String(best.term),
    ...(verdict.wanted > 0 && { Voters: `${verdict.voters} of ${verdict.wanted} wanted` }),
    Size: best.vitals?.quota_used_bytes === undefined ? "–" : size(best.vitals.quota_used_bytes),
    "Last backup": backup ? lastBackup(backup, nowMs) : "–",
    ...firstExpiry(members, nowMs),
  }));
  patch(byId("members"), ...members.map((member) => card(member, best.commit)));
  pictureDraw(members, leader);
  plotsAdd(members);
  without = members.map((each) => each.id === status.node ? { ...each, status: undefined } : each);
}

/**
 * Whether the members' status, which is up to 30 s newer, shows that a finding no longer holds.
 * @param {Finding} found @param {Member[]} members
 */
function isOver({ finding, node }, members) {
  if (finding === "down") return members.some(({ addr, status }) => addr === node && status);
  return ["majority", "leader"].includes(finding) && members.some(({ status }) => status?.leader);
}

/**
 * The tone, the headline and its meaning.
 * @param {Verdict} verdict @param {Checkup} [checkup]
 * @returns {[string, string, string]}
 */
function verdictWords({ kind, members, unhealthy, voters, quorum, spare }, checkup) {
  const doctor = "Run drax-cli doctor for advice.";
  const margin = spare > 0 ? `The cluster is available, and can lose ${spare} of its voters.`
    : voters < 3 ? "A cluster needs at least three voters to tolerate a failure."
      : "The cluster is available, but cannot lose another voter.";
  if (kind === "no_quorum") {
    return ["bad", "No quorum", `Writes need ${quorum} of ${voters} voters. ${doctor}`];
  }
  if (kind === "no_leader") {
    return ["bad", "No leader", `Writes are waiting for an election. ${doctor}`];
  }
  if (kind === "no_space") {
    return ["warn", "Out of space", `Reads work, but writes that add data are refused. ${doctor}`];
  }
  if (kind === "degraded") {
    const headline = members === 1 ? "The node is unavailable"
      : `${unhealthy} of ${members} members ${unhealthy === 1 ? "is" : "are"} unavailable`;
    return spare < 0 ? ["bad", headline, doctor] : ["warn", headline, margin];
  }
  const tone = !checkup ? "unchecked" : checkup.findings.length ? "warn" : "good";
  return [tone, members > 1 ? `All ${members} members are up` : "The node is up", margin];
}

/** @param {string} tone @param {string} headline @param {string} meaning */
function verdictShow(tone, headline, meaning) {
  byId("verdict").className = tone;
  patch(byId("headline"), headline);
  patch(byId("meaning"), meaning);
  document.title = ["warn", "bad"].includes(tone) ? `⚠ ${headline} · Drax` : "Drax";
}

/** @param {Checkup} checkup @param {number} nowMs */
function checkupShow({ time_s, findings }, nowMs) {
  patch(byId("problems"), findings.length === 1 ? "1 problem" : `${findings.length} problems`);
  patch(byId("findings"), ...findings.map(({ node, text }) =>
    html("li", {}, html("strong", {}, node ?? "Cluster"), `: ${text}.`)));
  patch(byId("checked"), relative(Math.min(0, time_s * 1000 - nowMs)));
}

/** @param {Backup} backup @param {number} nowMs */
function lastBackup({ failed, overdue, time_s }, nowMs) {
  if (failed) return "failed";
  if (time_s) return relative(Math.min(0, time_s * 1000 - nowMs));
  return overdue ? "invalid record" : "none known";
}

/**
 * The certificate of the etcd API that expires first, if there is any.
 * @param {Member[]} members @param {number} nowMs
 */
function firstExpiry(members, nowMs) {
  const first = members.flatMap(({ status }) => Object.entries(CERTIFICATES)
    .map(([field, name]) => ({ name, atMs: (status?.vitals?.etcd?.[field] ?? 0) * 1000 })))
    .filter(({ atMs }) => atMs).sort((a, b) => a.atMs - b.atMs).at(0);
  if (!first) return {};
  const verb = first.atMs > nowMs ? "expires" : "expired";
  return { [`${first.name} cert ${verb}`]: relative(first.atMs - nowMs) };
}

/** @param {Member} member @param {number} commit */
function card(member, commit) {
  const { status } = member;
  const role = roleOf(member);
  const why = member.error === "PERMISSION_DENIED" ? "Authentication failed." : "Not responding.";
  const name = member.name ? `${member.name}, ` : "";
  const state = member.learner && member.learner !== role ? `, ${member.learner}` : "";
  return html("li", { class: `card ${role}` },
    html("h2", {}, html("span", {}, member.addr), html("span", { class: "badge" }, role)),
    html("small", {}, `${name}${member.role} ${member.id}${state}`),
    ...(status && member.unhealthy ? [html("p", {}, `Unavailable: ${member.unhealthy}.`)] : []),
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
