/**
 * The JSONPath subset that CRDs use for printer columns, the scale subresource and selectable fields:
 * `.spec.replicas`, `.metadata.labels['a.b/c']`, `.spec.hosts[0]`, `.spec.rules[*].name`,
 * `.status.conditions[?(@.type=="Ready")].status`, `.status.conditions[-1:].type`. Computed expressions are
 * not supported.
 *
 * The CLI's dialect (cli/output/jsonpath.ts) differs on purpose. The API server evaluates these paths for every
 * listed object, so they have no recursive descent or nested filters, and their filters compare values as text.
 */
type Step =
  | { type: 'field'; name: string }
  | { type: 'index'; index: number }
  | { type: 'slice'; from: number; to: number | undefined }
  | { type: 'every' }
  | { type: 'filter'; path: readonly string[]; equal: boolean; value: string };

export interface JsonPath {
  /** Returns all values that the path matches in the object. */
  valuesIn(object: unknown): unknown[];
  /**
   * If the JSONPath consists only of field names, such as `.spec.replicas`, this is the list of those names.
   * Otherwise it is undefined.
   */
  readonly plainNames: readonly string[] | undefined;
}

const steps: readonly [RegExp, (match: RegExpExecArray) => Step][] = [
  [
    /\.((?:[^.[\]\\'"*\s]|\\.)+)/y,
    ([, name = '']) => ({ type: 'field', name: name.replaceAll(/\\(.)/g, '$1') }),
  ],
  [/\[(?:'([^']*)'|"([^"]*)")\]/y, ([, single, double]) => ({ type: 'field', name: single ?? double ?? '' })],
  [/\[(-?\d+)\]/y, ([, index]) => ({ type: 'index', index: Number(index) })],
  [
    /\[(-?\d+)?:(-?\d+)?\]/y,
    ([, from = '0', to]) => ({
      type: 'slice',
      from: Number(from),
      to: to === undefined ? undefined : Number(to),
    }),
  ],
  [/\[\*\]|\.\*/y, () => ({ type: 'every' })],
  [
    /\[\?\(\s*@((?:\.[\w-]+)+)\s*(==|!=)\s*(?:'([^']*)'|"([^"]*)"|([\w.-]+))\s*\)\]/y,
    ([, path = '', operator, single, double, bare]) => ({
      type: 'filter',
      path: path.slice(1).split('.'),
      equal: operator === '==',
      value: single ?? double ?? bare ?? '',
    }),
  ],
];

/** Parses a JSON path, optionally in braces as kubectl writes it. Returns undefined if it is invalid. */
export function parseJsonPath(text: string): JsonPath | undefined {
  const path = /^\{(.*)\}$/s.exec(text)?.[1] ?? text;
  const parsed: Step[] = [];
  for (let at = 0; at < path.length;) {
    const found = stepAt(path, at);
    if (!found) return undefined;
    parsed.push(found.step);
    at = found.end;
  }
  if (parsed.length === 0) return undefined;
  const names = parsed.flatMap((step) => (step.type === 'field' ? [step.name] : []));
  return {
    valuesIn: (object) =>
      parsed.reduce<unknown[]>((values, step) => values.flatMap((value) => take(step, value)), [object]),
    plainNames: names.length === parsed.length ? names : undefined,
  };
}

function stepAt(path: string, at: number): { step: Step; end: number } | undefined {
  for (const [pattern, stepOf] of steps) {
    pattern.lastIndex = at;
    const match = pattern.exec(path);
    if (match) return { step: stepOf(match), end: at + match[0].length };
  }
  return undefined;
}

function take(step: Step, value: unknown): unknown[] {
  if (typeof value !== 'object' || value === null) return [];
  switch (step.type) {
    case 'field':
      return Object.hasOwn(value, step.name) ? [(value as Record<string, unknown>)[step.name]] : [];
    case 'index':
      return Array.isArray(value) && value.at(step.index) !== undefined ? [value.at(step.index)] : [];
    case 'slice':
      return Array.isArray(value) ? value.slice(step.from, step.to) : [];
    case 'every':
      return Object.values(value);
    case 'filter':
      return Object.values(value).filter((item) => (textAt(item, step.path) === step.value) === step.equal);
  }
}

function textAt(item: unknown, path: readonly string[]): string | undefined {
  let value = item;
  for (const name of path) [value] = take({ type: 'field', name }, value);
  return value === undefined ? undefined : String(value);
}
