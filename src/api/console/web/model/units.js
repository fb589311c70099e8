// Numbers as people read them.

const count = new Intl.NumberFormat("en");
/** @param {number} n */
export const number = (n) => count.format(n);

/**
 * The digits of a whole number, typed with or without thousands separators; "" for other text.
 * @param {string} text
 */
export const digits = (text) => (/^(\d+|\d{1,3}([,\s]\d{3})+)$/.test(text.trim()) ? text.replace(/\D/g, "") : "");

/**
 * Uses powers of 1000, as etcdctl and chorad's commands do.
 * @param {number | undefined} bytes
 */
export function size(bytes) {
  if (bytes === undefined) return "";
  if (bytes < 1000) return `${bytes} B`;
  const step = bytes < 1e6 ? 1 : bytes < 1e9 ? 2 : 3;
  const value = bytes / 1000 ** step;
  return `${value < 10 ? value.toFixed(1) : Math.round(value)} ${["", "kB", "MB", "GB"][step]}`;
}

/**
 * 75 is "1m 15s".
 * @param {number} seconds
 */
export function span(seconds) {
  const s = Math.max(0, Math.round(seconds));
  if (s < 60) return `${s}s`;
  if (s < 3600) return `${Math.floor(s / 60)}m ${s % 60}s`;
  if (s < 86400) return `${Math.floor(s / 3600)}h ${Math.floor(s / 60) % 60}m`;
  return `${Math.floor(s / 86400)}d ${Math.floor(s / 3600) % 24}h`;
}

/** @param {number} ms since 1970 @param {number} [now] */
export const ago = (ms, now = Date.now()) => span((now - ms) / 1000);

const two = (/** @type {number} */ n) => String(n).padStart(2, "0");

/** The local date, as 2026-03-01. @param {Date} at */
export const day = (at) => `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;

/** @param {number} ms since 1970 */
export function clock(ms) {
  const at = new Date(ms);
  const time = `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`;
  return new Date().toDateString() === at.toDateString() ? time : `${day(at)} ${time}`;
}

/**
 * An id as etcdctl writes it.
 * @param {string} decimal
 */
export const id = (decimal) => BigInt(decimal || 0).toString(16);
