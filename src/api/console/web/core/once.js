// The page is drawn again and again, and values may be long: what comes out of one is
// kept until another is asked for.

/** @template A, B @param {(of: A) => B} run @returns {(of: A) => B} */
export function once(run) {
  /** @type {{of: A, is: B} | undefined} */
  let last;
  return (of) => {
    if (!last || last.of !== of) last = { of, is: run(of) };
    return last.is;
  };
}

/**
 * What comes when it is first asked for: undefined until then, and drawn when it is there.
 * @template A
 * @param {() => Promise<A>} load
 * @param {() => void} ready
 * @returns {() => A | undefined}
 */
export function later(load, ready) {
  /** @type {A | undefined} */
  let here;
  let asked = false;
  return () => {
    if (!here && !asked) {
      asked = true;
      load().then((all) => { here = all; }, () => new Promise((again) => setTimeout(again, 2000))).then(() => {
        asked = false;
        ready();
      });
    }
    return here;
  };
}
