// Deleting, renaming and copying keys: what it does is shown, then done, unless the
// keys have changed in between.
import m from "mithril";
import { range } from "../core/api.js";
import { prefixEnd, read, show } from "../core/bytes.js";
import { here, place } from "../core/router.js";
import { session } from "../core/session.js";
import { onEnter } from "../core/shortcuts.js";
import { commandArguments, move, remove, removePrefix, save } from "../model/change.js";
import { number } from "../model/units.js";
import { write } from "../model/write.js";
import { Command } from "../parts/command.js";
import { Dialog, ask, dismiss } from "../parts/dialog.js";
import { complain, tell } from "../parts/notice.js";
import { TYPED, Typed } from "../parts/typed.js";
import { toolsOf } from "./edit.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/api.js").KeyValue} KeyValue */

/** Called after keys were deleted or moved here. */
export const after = { change: () => {} };

/**
 * A dialog that asks before a loss.
 * @param {{title: string, count: number, inside: () => any, run: () => Promise<boolean>}} options
 */
function askLoss({ title, count, inside, run }) {
  const typed = new Typed(count);
  let busy = false;
  const ready = () => !busy && typed.right;
  const go = async () => {
    if (!ready()) return;
    busy = true;
    try {
      if (await run()) dialog.close();
    } catch (error) {
      complain(error);
    }
    busy = false;
    m.redraw();
  };
  const dialog = ask(() => m(Dialog, {
    title, onclose: dismiss, foot: [m("button", { onclick: dismiss }, texts.cancel), m("button.loss", {
      disabled: !ready(), onclick: go, oncreate: ({ dom }) => dom.focus(),
    }, texts.remove.go)],
  }, [
    inside(),
    typed.field(go),
  ]));
}

/** @param {{key: string, mod: number}[]} keys */
const names = (keys) => m(
  ".diff.names",
  [
    keys.slice(0, 200).map(({ key }) => m("div", m("span", show(key)))),
    keys.length > 200 && m(".skipped", "…"),
  ],
);

/** @param {(KeyValue | {key: string, mod: number})[]} keys */
export function askRemove(keys) {
  const run = async () => {
    let removed = 0;
    for (let i = 0; i < keys.length; i += session.maxTxnOps) {
      const some = keys.slice(i, i + session.maxTxnOps);
      const { done } = await write(remove(some));
      if (!done) {
        complain(texts.remove.changed);
        break;
      }
      removed += some.length;
      const [only] = keys.length === 1 ? keys : [];
      if (removed === keys.length) {
        tell(
          texts.remove.done(removed),
          only && "value" in only ? { label: texts.undo, run: () => putBack(only) } : undefined,
        );
      }
    }
    if (keys.some(({ key }) => key === place.params.key)) location.hash = here({ key: "", edit: "" });
    after.change();
    return true;
  };
  askLoss({
    title: keys.length === 1 ? texts.remove.titleOne : texts.remove.title(keys.length), count: keys.length,
    run,
    inside: () => [
      names(keys), m("p.dim", keys.length === 1 ? texts.remove.exactOne : texts.remove.exact),
      keys.length <= TYPED && m(Command, { tools: toolsOf(remove(keys)) }),
    ],
  });
}

/** @param {KeyValue} kv */
async function putBack(kv) {
  try {
    const { done, rev } = await write(save(kv.key, kv.value, kv.lease, 0));
    if (done) tell(texts.edit.created(rev));
    else complain(texts.edit.exists);
    after.change();
  } catch (error) {
    complain(error);
  }
}

/** @param {string} prefix */
export async function askRemoveFolder(prefix) {
  let found;
  try {
    found = await range(
      { key: prefix || "\0", end: prefix ? prefixEnd(prefix) : "\0", keysOnly: true, limit: 200 },
    );
  } catch (error) {
    complain(error);
    return;
  }
  const { count, rev, kvs } = found;
  if (!count) return tell(texts.remove.none);
  askLoss({
    title: texts.remove.title(count), count,
    inside: () => [
      m("p", [texts.remove.below, " ", m("code", show(prefix)), ": ", m("b", number(count))]), names(kvs),
      m("p.dim", texts.remove.exact),
      m(Command, { tools: { etcdctl: `etcdctl del ${commandArguments([prefix], ["--prefix"])}` } }),
    ],
    run: async () => {
      const answer = await write(removePrefix(prefix, rev));
      if (answer.done) tell(texts.remove.done(count));
      else complain(texts.remove.changed);
      after.change();
      return true;
    },
  });
}

/** @param {KeyValue} kv @param {boolean} keep */
export function askMove(kv, keep) {
  let [name, fault, busy] = [show(kv.key), "", false];
  const go = async () => {
    if (busy) return;
    [busy, fault] = [true, ""];
    try {
      const to = read(name);
      const { done, now } = await write(move(kv, to, keep));
      if (!done) fault = now[1] ? texts.move.exists : texts.move.changed;
      else {
        dialog.close();
        tell(keep ? texts.move.copied : texts.move.renamed);
        location.hash = here({ key: to });
        after.change();
      }
    } catch (error) {
      fault = texts.explain(error);
    }
    busy = false;
    if (fault && !dialog.isOpen()) complain(fault);
    m.redraw();
  };
  const dialog = ask(() => m(Dialog, {
    title: keep ? texts.move.copy : texts.move.rename, onclose: dismiss, foot: [m(
      "button", { onclick: dismiss }, texts.cancel,
    ),
      m(
        "button.main", { onclick: go, disabled: read(name) === kv.key || !name },
        keep ? texts.move.copy : texts.move.rename,
      )],
  }, [
    m("label.field", [m("span", texts.move.to), m("input.mono", {
      value: name, spellcheck: false,
      oninput: (/** @type {any} */ event) => { [name, fault] = [event.target.value, ""]; },
      onkeydown: onEnter(go),
      oncreate: ({ dom }) => {
        dom.focus();
        dom.setSelectionRange(name.lastIndexOf("/") + 1, name.length);
      },
    })]),
    fault && m("p.fault[role=alert]", fault), m(Command, { tools: toolsOf(move(kv, read(name), keep)) }),
  ]));
}
