/** The most expensive workflows that fit into a request, for tests and benchmarks. Each function returns a spec. */

const container = { name: 'main', image: 'busybox', command: ['true'] };
const job = { template: { spec: { containers: [container] } } };
const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));
const numbers = (count: number) => ({ name: 'l', type: 'list', default: times(count, (index) => index + 1) });
const named = (count: number, source: (index: number) => string): Record<string, string> =>
  Object.fromEntries(times(count, (index) => [`V${index}`, source(index)]));

/** These use the parameter `l`, a list of 80 numbers. */
const loops = (body: string): string =>
  `parameters.l.all(a, parameters.l.all(b, parameters.l.all(c, ${body})))`;
const slow = loops('a + b + c > 0');
const doubled = (start: string, step: string, links: number): string =>
  start + `.map(x, ${step})`.repeat(links);

/** Expressions that are small, but take much time or memory. Each may use the parameter `l`. */
export const worstExpressions: Readonly<Record<string, string>> = {
  'nested loops': loops('parameters.l.all(d, a + b + c + d > 0)'),
  'a result that doubles': doubled('[1]', '[x, x]', 40),
  'maps that double': doubled('[1]', '{"a": x, "b": x}', 40),
  'strings that double': doubled('["a"]', 'x + x', 40),
  'absorbed errors': loops('parameters.l.all(d, a / 0 > 0 || true)'),
  'time zones': loops('timestamp(a).getHours("Europe/Berlin") >= 0'),
  'a long duration': `duration(${doubled('["1"]', 'x + x', 14)}[0]) > duration("1s")`,
  'a search backwards': `${doubled('["a"]', 'x + x', 20)}.map(x, (x + x).lastIndexOf(x + "b"))`,
};

/** A workflow whose only step has the expression as a variable. */
export const withExpression = (source: string): object => ({
  parameters: [numbers(80)],
  steps: [{ name: 's', env: { X: source }, job }],
});

const sharing = (steps: object[], shared: object = job) => ({
  parameters: [numbers(80)],
  jobTemplates: [{ name: 'j', job: shared }],
  steps: steps.map((step, index) => ({ name: `s${index}`, jobTemplate: 'j', ...step })),
});
const withScript = (bytes: number): object => ({
  template: { spec: { containers: [{ ...container, args: times(bytes / 1000, () => 'x'.repeat(1000)) }] } },
});

/** The API server accepts these, and the workflow then fails. */
export const worstToRun: Readonly<Record<string, () => object>> = {
  'a slow variable for each item': () => sharing([{ forEach: 'parameters.l', env: { X: slow } }]),
  'many slow variables': () => sharing([{ env: named(500, () => slow) }]),
  'many slow conditions': () => sharing(times(1000, () => ({ if: `!${slow}` }))),
  'slow outputs': () => ({ ...sharing([{ if: 'false' }]), outputs: named(500, () => slow) }),
  'outputs that double': () => ({
    ...sharing([{ if: 'false' }]),
    outputs: { all: worstExpressions['a result that doubles'] },
  }),
  'items that double': () => sharing([{ forEach: worstExpressions['a result that doubles'] }]),
  'large variables for many items': () => ({
    ...sharing([{ forEach: 'parameters.l', env: { X: 'parameters.l' } }]),
    parameters: [numbers(10_000)],
  }),
  'many items with a large template': () => ({
    ...sharing([{ forEach: 'parameters.l' }], withScript(500_000)),
    parameters: [numbers(100_000)],
  }),
  'large variables in many containers': () => ({
    ...sharing([{ env: named(10, () => 'parameters.l') }], {
      template: { spec: { containers: times(50, (index) => ({ ...container, name: `c${index}` })) } },
    }),
    parameters: [numbers(20_000)],
  }),
};

/** The API server answers these at once or in time slices. `isValid` tells whether it accepts them. */
export const worstToValidate: Readonly<Record<string, { isValid: boolean; spec: () => object }>> = {
  'too many expressions': {
    isValid: false,
    spec: () => sharing(times(800, (step) => ({ env: named(50, (index) => String(step * 50 + index)) }))),
  },
  'the most expressions': {
    isValid: true,
    spec: () => sharing(times(600, (step) => ({ env: named(50, (index) => String(step * 50 + index)) }))),
  },
  'the longest expressions': {
    isValid: true,
    spec: () => sharing([{ env: named(50, (index) => `[${times(550, () => `has([{}][${index}].a)`)}]`) }]),
  },
  'types that double': { isValid: true, spec: () => withExpression(doubled('[1]', '{x: x}', 100)) },
  'many steps with a large template': {
    isValid: false,
    spec: () =>
      sharing(
        times(3000, () => ({ env: { A: '1' } })),
        withScript(500_000),
      ),
  },
  'many unknown names': {
    isValid: false,
    spec: () => ({
      ...sharing([{}]),
      parameters: times(1000, (index) => ({ name: `${'p'.repeat(58)}${index}`, default: '' })),
      arguments: Object.fromEntries(times(10_000, (index) => [`${'q'.repeat(58)}${index}`, ''])),
    }),
  },
  'references without an end': {
    isValid: true,
    spec: () =>
      sharing([{ env: { A: '1' } }], {
        template: { spec: { containers: [{ ...container, command: ['sh', '-c', '$('.repeat(60_000)] }] } },
      }),
  },
};

/** The spec of a WorkflowTemplate with the given name, which is large and calls itself ten times. */
export const selfCallingTemplate = (name: string): object => ({
  parameters: [{ name: 'padding', default: 'x'.repeat(1_000_000) }],
  steps: times(10, (index) => ({ name: `s${index}`, workflow: { template: name } })),
});

/** A large fan-out with ordinary expressions, which must keep working. */
export const largeFanOut = (items: number): object => ({
  ...sharing(
    [
      {
        forEach: 'parameters.l.filter(n, n > 0).map(n, {"id": n, "name": "part-" + string(n)})',
        env: {
          ID: 'item.id',
          FILE: '"/data/%s/%d.csv".format([item.name, index])',
          OF: 'size(parameters.l)',
        },
      },
    ],
    { ...job, parallelism: 10 },
  ),
  parameters: [numbers(items)],
});
