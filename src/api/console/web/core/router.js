// The page's state is in its URL: #/keys?in=/app/&key=/app/a. What is a key there
// is percent-encoded byte for byte, so that it need not be UTF-8.

/** @typedef {import("./bytes.js").Bytes} Bytes */
/** @typedef {Record<string, Bytes | number | undefined>} Params */
/** @typedef {{page: string, params: Record<string, Bytes>}} Place */

const PLAIN = /[^A-Za-z0-9/:._~@!$*,;'()-]/g;
/** @param {Bytes} bytes */
const encode = (bytes) =>
  bytes.replace(PLAIN, (c) => "%" + c.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0"));
/** @param {string} text @returns {Bytes} */
const decode = (text) =>
  text.replace(/%([0-9a-fA-F]{2})/g, (_, code) => String.fromCharCode(parseInt(code, 16)));

/** @param {string} hash @returns {Place} */
export function parse(hash) {
  const [, page = "", query = ""] = /^#?\/?([a-z]*)\/?\??(.*)$/s.exec(hash) ?? [];
  /** @type {Record<string, Bytes>} */
  const params = {};
  for (const pair of query.split("&")) {
    const at = pair.indexOf("=");
    if (at > 0) params[pair.slice(0, at)] = decode(pair.slice(at + 1));
  }
  return { page: page || "keys", params };
}

/**
 * The address of a state; what is undefined or "" is left out.
 * @param {string} page
 * @param {Params} [params]
 */
export function href(page, params = {}) {
  const query = Object.entries(params)
    .filter(([, value]) => value !== undefined && value !== "" && value !== 0)
    .map(([name, value]) => `${name}=${encode(String(value))}`);
  return `#/${page}${query.length ? "?" + query.join("&") : ""}`;
}

/** @type {Place} */
export let place = parse(globalThis.location?.hash ?? "");

/** @param {() => void} onchange */
export function listen(onchange) {
  addEventListener("hashchange", () => {
    place = parse(location.hash);
    onchange();
  });
}

/** @param {string} page @param {Params} [params] */
export function go(page, params) {
  location.hash = href(page, params);
}

/**
 * The same page with some parameters changed.
 * @param {Params} changes
 */
export const here = (changes) => href(place.page, { ...place.params, ...changes });

/**
 * Changes the URL without a step in the history.
 * @param {Params} changes
 */
export function amend(changes) {
  history.replaceState(null, "", here(changes));
  place = parse(location.hash);
}
