package browser

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// patience is how long a thing may take to come, on a machine with much to do.
const patience = time.Minute

// find looks for what a user would point at: an element by its text, its label, or what a
// field says while it is empty; the smallest one, and in the dialog if there is one. A
// name that begins with "css:" is a selector. It gives the element's middle once the
// mouse reaches it there.
const find = `(name) => {
	const root = [...document.querySelectorAll("dialog[open]")].at(-1) ?? document;
	const all = name.startsWith("css:") ? [...root.querySelectorAll(name.slice(4))] // the first, below: the innermost
		: [...root.querySelectorAll("button, a, input, select, textarea, [role=option], [role=tab], summary")].filter((one) =>
			[one.textContent.trim(), one.getAttribute("aria-label"), one.getAttribute("placeholder"), one.closest("label")?.textContent.trim()].includes(name)).reverse();
	for (const one of all) {
		one.scrollIntoView({ block: "nearest" });
		const box = one.getBoundingClientRect();
		const [x, y] = [box.left + box.width / 2, box.top + box.height / 2];
		const top = document.elementFromPoint(x, y);
		if (box.width && top && (one.contains(top) || top.closest("label")?.contains(one)) && !one.matches(":disabled, [aria-disabled=true]")) return [x, y];
	}
	return null;
}`

// Do evaluates JavaScript, waits for it if it is a promise, and puts what it gives into result.
func (tab *Tab) Do(script string, result any) error {
	wait := func(p *runtime.EvaluateParams) *runtime.EvaluateParams { return p.WithAwaitPromise(true) }
	if result == nil {
		var ignored json.RawMessage
		result = &ignored
		script += "; null"
	}
	return tab.Run(patience, chromedp.Evaluate(script, result, wait))
}

// Until waits for a condition in the page.
func (tab *Tab) Until(condition string) error {
	// Each check costs the page a layout, so a long wait checks less often.
	pause := 30 * time.Millisecond
	for end := time.Now().Add(patience); ; time.Sleep(pause) {
		pause = min(pause+pause/4, 250*time.Millisecond)
		holds := false
		err := tab.Do("!!("+condition+")", &holds)
		if holds {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("never came: %s (%v)", condition, err)
		}
	}
}

// Quote writes a text as JavaScript does.
func Quote(text string) string {
	quoted, _ := json.Marshal(text)
	return string(quoted)
}

// still gives what find does where that has stood still for two frames: what was done
// last may still have to be drawn, and move it.
const still = `async (name) => {
	const find = ` + find + `;
	const frame = () => new Promise(requestAnimationFrame);
	const before = find(name);
	await frame();
	await frame();
	const at = find(name);
	return before && at && before.every((x, i) => x === at[i]) ? at : null;
}`

// guard swallows the next click if it misses the button or link at a point, and records that in
// window.missed. The page can redraw and move that target before the click arrives.
const guard = `([x, y]) => {
	const target = document.elementFromPoint(x, y)?.closest("button, a");
	window.missed = false;
	window.guard = (event) => {
		if (!target || target.contains(event.target)) return;
		window.missed = true;
		event.preventDefault();
		event.stopImmediatePropagation();
	};
	addEventListener("click", window.guard, { capture: true, once: true });
}`

// Click clicks what find finds.
func (tab *Tab) Click(name string) error {
	aim := "(" + still + ")(" + Quote(name) + ").then((at) => (at && (" + guard + ")(at), at))"
	for end := time.Now().Add(patience); ; time.Sleep(30 * time.Millisecond) {
		var at []float64
		err := tab.Do(aim, &at)
		if at != nil {
			if err := tab.Run(patience, chromedp.MouseClickXY(at[0], at[1])); err != nil {
				return err
			}
			// An error here means that the click has loaded another page.
			missed := false
			_ = tab.Do(`(removeEventListener("click", window.guard, true), window.missed === true)`, &missed)
			if !missed {
				return nil
			}
		}
		if time.Now().After(end) {
			return fmt.Errorf("nothing to click: %s (%v)", name, err)
		}
	}
}

// Write types into the field that find finds, in the place of what is there: the last
// letter by its key, the others at once.
func (tab *Tab) Write(name, text string) error {
	last := len(text) - 1
	if err := tab.Paste(name, text[:last]); err != nil {
		return err
	}
	return tab.Run(patience, chromedp.KeyEvent(text[last:]))
}

// Paste puts a text into the field that find finds, in the place of what is there.
func (tab *Tab) Paste(name, text string) error {
	if err := tab.Click(name); err != nil {
		return err
	}
	return tab.Run(patience, chromedp.KeyEvent("a", chromedp.KeyModifiers(input.ModifierCtrl)), input.InsertText(text))
}

// Press presses a key, one of kb's or a letter.
func (tab *Tab) Press(key string, modifiers ...input.Modifier) error {
	return tab.Run(patience, chromedp.KeyEvent(key, chromedp.KeyModifiers(modifiers...)))
}

// See waits until a text can be read on the page, in the open dialog if there is one.
func (tab *Tab) See(text string) error {
	if err := tab.Until(`([...document.querySelectorAll("dialog[open]")].at(-1)?.innerText ?? "").includes(` + Quote(text) +
		`) || document.body.innerText.includes(` + Quote(text) + ")"); err != nil {
		return fmt.Errorf("not seen: %q", text)
	}
	return nil
}

// Open loads an address anew.
func (tab *Tab) Open(url string) error {
	// A new tab is blank already, and needs no extra navigation.
	if !tab.loaded {
		tab.loaded = true
		return tab.Run(2*patience, chromedp.Navigate(url))
	}
	return tab.Run(2*patience, chromedp.Navigate("about:blank"), chromedp.Navigate(url))
}
