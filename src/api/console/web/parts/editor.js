// A text being edited. The library comes when the first editor opens.
import m from "mithril";

/** attrs: text, oninput(text), onsave(), plain (no mode), label */
export function Editor() {
  /** @type {any} */
  let editor;
  let gone = false;
  let given = "";

  /** @type {any} */
  let latest;

  const begin = async (/** @type {HTMLElement} */ dom, /** @type {any} */ attrs) => {
    const { default: CodeMirror, modeOf } = await import("./codemirror.js");
    if (gone) return;
    given = attrs.text;
    editor = CodeMirror(dom, {
      lineSeparator: "\n", // a \r stays where it is
      value: given, mode: attrs.plain ? null : modeOf(given), lineNumbers: true, lineWrapping: true,
      matchBrackets: true, autoCloseBrackets: true,
      styleActiveLine: true, indentUnit: 2, tabSize: 2, spellcheck: false, screenReaderLabel: attrs.label,
      extraKeys: {
        Esc: () => editor.getInputField().blur(),
        Tab: (/** @type {any} */ cm) => (
          cm.somethingSelected() ? cm.indentSelection("add") : cm.execCommand("insertSoftTab")
        ),
      },
    });
    editor.on("change", () => {
      given = editor.getValue();
      latest.oninput(given);
      m.redraw();
    });
    if (attrs.focus !== false) editor.focus();
  };

  return {
    oncreate: ({ dom, attrs }) => begin(dom, attrs),
    onupdate: ({ attrs }) => {
      if (!editor || attrs.text === given) return;
      given = attrs.text;
      editor.setValue(given);
    },
    onremove: () => { gone = true; },
    view: ({ attrs }) => {
      latest = attrs;
      return m(".area");
    },
  };
}
