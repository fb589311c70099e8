// Moves the focus among the links of a list with the arrow keys, so that the list needs only
// one tab stop (a roving tabindex).

/**
 * Handles a keydown event on the element that contains the links.
 * @param {KeyboardEvent} event @returns {HTMLElement | undefined} the link that received the focus
 */
export function moveFocus(event) {
  if (event.ctrlKey || event.metaKey || event.altKey) return undefined;
  const list = /** @type {HTMLElement} */ (event.currentTarget);
  const links = /** @type {HTMLElement[]} */ ([...list.querySelectorAll("a[href]")]);
  const at = links.indexOf(/** @type {HTMLElement} */ (event.target));
  /** @type {Record<string, number | undefined>} */
  const targets = { ArrowDown: at + 1, j: at + 1, ArrowUp: at - 1, k: at - 1, Home: 0, End: links.length - 1 };
  const to = targets[event.key];
  if (to === undefined) return undefined;
  event.preventDefault();
  links[to]?.focus();
  return links[to];
}
