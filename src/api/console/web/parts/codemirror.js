// The editor's library with the modes and helpers that values need.
import CodeMirror from "codemirror/lib/codemirror.js";
import "codemirror/mode/javascript/javascript.js";
import "codemirror/mode/yaml/yaml.js";
import "codemirror/mode/xml/xml.js";
import "codemirror/mode/properties/properties.js";
import "codemirror/addon/edit/matchbrackets.js";
import "codemirror/addon/edit/closebrackets.js";
import "codemirror/addon/selection/active-line.js";

/**
 * The mode for a text.
 * @param {string} text
 */
export function modeOf(text) {
  if (/^\s*[{[]/.test(text)) return { name: "javascript", json: true };
  if (/^\s*</.test(text)) return "xml";
  if (/^(---|[\w.-]+:( |$))/m.test(text)) return "yaml";
  if (/^[\w.-]+ *=/m.test(text)) return "properties";
  return null;
}

export default CodeMirror;
