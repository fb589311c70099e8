// Collects the failures of a model test. runModel in model_test.go reads `checked`.
export const failures = [];

export function equal(name, got, wanted) {
  const [a, b] = [JSON.stringify(got), JSON.stringify(wanted)];
  if (a !== b) failures.push(`${name}: got ${a?.slice(0, 500)}, wanted ${b?.slice(0, 500)}`);
}

export function matches(name, got, pattern) {
  if (!pattern.test(got)) failures.push(`${name}: got ${JSON.stringify(got)}, wanted ${pattern}`);
}

export function test(run) {
  globalThis.checked = Promise.resolve().then(run).then(() => failures);
}
