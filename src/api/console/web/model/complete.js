// What may come next in a line: commands, their flags, keys.
import { commands } from "./commands.js";
import { page } from "./folder.js";
import { shellWord } from "./change.js";
import { words } from "./words.js";

/** @typedef {{text: string, about: string, whole?: boolean}} Suggestion whole: a blank may follow */

const EVERYWHERE = ["write-out="];
const KEYED = /^(get|put|del|watch)$/;

/**
 * The longest command that the words begin with.
 * @param {string[]} given
 */
export function commandOf(given) {
  const two = given.slice(0, 2).join(" ");
  if (commands[two]) return { name: two, length: 2 };
  const name = given[0] === "compaction" ? "compact" : given[0];
  return commands[name] ? { name, length: 1 } : undefined;
}

/** @param {string} text @param {AbortSignal} signal @returns {Promise<Suggestion[]>} */
async function keysLike(text, signal) {
  const found = await page({ prefix: text, sep: "/", limit: 12 }, 0, signal);
  return found.items.map((item) => (
    { text: shellWord(item.key), about: item.folder ? `${item.keys ?? ""} keys` : "", whole: !item.folder }
  ));
}

/**
 * Suggestions for the last word, and where it begins.
 * @param {string} line @param {AbortSignal} signal
 * @returns {Promise<{from: number, found: Suggestion[]}>}
 */
export async function complete(line, signal) {
  const read = words(line);
  if (!read) return { from: 0, found: [] };
  const { pipe, last } = read;
  const given = [...pipe[pipe.length - 1]];
  const open = /\S$/.test(line) ? given.pop() ?? "" : "";
  const from = open ? last : line.length;
  const start = line.length - line.trimStart().length;
  if (pipe.length > 1) return {
    from,
    found: given.length ? [] : ["grep", "count", "head", "jq"].filter((word) => word.startsWith(open)).map(
      (text) => ({ text, about: "", whole: true }),
    ),
  };
  if (given[0] === "etcdctl") given.shift();
  const command = commandOf(given);
  if (!command) {
    const typed = [...given, open].join(" ");
    const found = Object.entries(commands).filter(([name]) => name.startsWith(typed))
      .map(([text, { takes, about }]) => ({ text, about: `${takes}  ${about}`.trim(), whole: true }));
    return { from: line.startsWith("etcdctl ", start) ? start + 8 : start, found };
  }
  if (open.startsWith("-")) {
    const flags = [...(commands[command.name].flags ?? []), ...EVERYWHERE].map((flag) => "--" + flag);
    return {
      from,
      found: flags.filter((flag) => flag.startsWith(open)).map(
        (text) => ({ text, about: "", whole: !text.endsWith("=") }),
      ),
    };
  }
  const isKey = KEYED.test(command.name) && given.slice(command.length).every((word) => word.startsWith("-"));
  return { from, found: isKey ? await keysLike(open, signal) : [] };
}

/**
 * Where several suggestions agree.
 * @param {Suggestion[]} found
 */
export const common = (found) => found.map(({ text }) => text).reduce((all, text) => {
  let n = 0;
  while (n < all.length && all[n] === text[n]) n++;
  return all.slice(0, n);
});

