// @ts-check
// Formats bytes and numbers for display. "Bytes" are a string with one character for each byte.

import { html } from "./dom.js";

// Invisible and bidirectional control characters, except the joiners that words and emoji need.
const UNSEEN = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;
/** @type {Record<string, string>} */
const ESCAPES = { "\n": "\\n", "\t": "\\t", "\r": "\\r" };

/** @param {string} character */
export function hex(character) {
  return (character.codePointAt(0) ?? 0).toString(16).padStart(2, "0");
}

/** @param {string} text */
export function toBytes(text) {
  return String.fromCharCode(...new TextEncoder().encode(text));
}

/**
 * Decodes UTF-8, or returns null if it is invalid.
 * @param {string} bytes @param {boolean} cut whether they may end inside a character
 */
export function toText(bytes, cut = false) {
  const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  try {
    return decoder.decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)), { stream: cut });
  } catch {
    return null;
  }
}

/** Makes a query string of the non-empty values. @param {Record<string, string>} named bytes */
export function query(named) {
  return Object.entries(named).filter(([, bytes]) => bytes)
    .map(([name, bytes]) => `${name}=${bytes.replace(/[^\w./~-]/g, (byte) => `%${hex(byte)}`)}`)
    .join("&");
}

/** The inverse of query(). @param {string} text @returns {Record<string, string>} */
export function queryParse(text) {
  const pairs = [...text.matchAll(/(\w+)=([^&]*)/g)].map(([, name, value]) =>
    [name, value.replace(/%([\da-f]{2})/gi, (_, code) => String.fromCharCode(parseInt(code, 16)))]);
  return Object.fromEntries(pairs);
}

/**
 * Shows text with invisible characters escaped, isolated from the text direction around it.
 * @param {string} text @param {string} kept characters that stay as they are
 */
export function shown(text, kept = "", unseen = UNSEEN) {
  const out = html("bdi", {});
  let done = 0;
  for (const { 0: found, index } of text.matchAll(unseen)) {
    if (kept.includes(found)) continue;
    const code = found < "\x80" || unseen !== UNSEEN ? `\\x${hex(found)}` : `\\u{${hex(found)}}`;
    out.append(text.slice(done, index), html("span", { class: "escape" }, ESCAPES[found] ?? code));
    done = index + found.length;
  }
  out.append(text.slice(done));
  return out;
}

/** Shows bytes as text if they are UTF-8, and otherwise with escapes. @param {string} bytes */
export function bytesShown(bytes) {
  const text = toText(bytes);
  return text === null ? shown(bytes, "", /[^ -~]/g) : shown(text);
}

/** Shows a key with its parts in order, even in right-to-left scripts. @param {string} bytes */
export function keyShown(bytes) {
  return bytes.split(/(\/)/).filter(Boolean).map(bytesShown);
}

/** @param {number} value */
export function count(value) {
  return Math.round(value).toLocaleString("en");
}

/** @param {number} value @param {[number, string][]} units the largest first */
function scaled(value, units) {
  const [worth, name] = units.find(([least]) => value >= least) ?? units[units.length - 1];
  return `${Number((value / worth).toPrecision(3))} ${name}`;
}

/** @param {number} bytes */
export function size(bytes) {
  return scaled(bytes, [[1e12, "TB"], [1e9, "GB"], [1e6, "MB"], [1e3, "kB"], [1, "B"]]);
}

/** @param {number} ms */
export function duration(ms) {
  return scaled(ms, [[864e5, "d"], [36e5, "h"], [6e4, "min"], [1e3, "s"], [1, "ms"]]);
}

/** For example "in 29 days" or "3 hours ago". @param {number} ms from now */
export function relative(ms) {
  /** @type {[number, Intl.RelativeTimeFormatUnit][]} */
  const units = [[864e5, "day"], [36e5, "hour"], [6e4, "minute"]];
  const [worth, unit] = units.find(([each]) => Math.abs(ms) >= 2 * each) ?? [1e3, "second"];
  const format = new Intl.RelativeTimeFormat("en", { numeric: "auto" });
  return format.format(Math.round(ms / worth), unit);
}

/** For example "2027-01-08 15:46:25". @param {number} ms since 1970 */
export function utc(ms) {
  return new Date(ms).toISOString().slice(0, 19).replace("T", " ");
}
