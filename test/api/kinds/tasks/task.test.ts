import { describe, expect, test } from 'vitest';
import { anyKind } from '../../../../api/kinds/define-kind.ts';
import {
  isTerminal,
  statusCell,
  type Task,
  type TaskPhase,
  taskKind,
  taskPhases,
  taskTransitions,
} from '../../../../api/kinds/tasks/task.ts';
import { hostPortKey, validateTemplateSpec } from '../../../../api/kinds/tasks/task-spec.ts';
import type { AnyObject } from '../../../../api/meta/object-meta.ts';
import { compileSchema } from '../../../../api/server/schema/schema.ts';

const schema = compileSchema(taskKind.schema);

function task(spec: object = {}, status: object = {}, metadata: object = {}): Task {
  const draft = {
    apiVersion: 'gantry.dev/v1',
    kind: 'Task',
    metadata: { name: 'web-0-0', namespace: 'default', ...metadata },
    spec: { containers: [{ name: 'main', image: 'busybox' }], ...spec },
    status,
  };
  schema.applyDefaults(draft as unknown as AnyObject);
  taskKind.strategy.applyDefaults?.(draft as unknown as Task);
  return draft as unknown as Task;
}

const withPhase = (phase: TaskPhase): Task => task({}, { phase });

describe('the phases of a task', () => {
  const legal = new Set([
    'Pending→Running',
    'Pending→Succeeded',
    'Pending→Failed',
    'Pending→Unknown',
    'Running→Succeeded',
    'Running→Failed',
    'Running→Unknown',
    'Unknown→Pending',
    'Unknown→Running',
    'Unknown→Succeeded',
    'Unknown→Failed',
  ]);
  const pairs = taskPhases.flatMap((from) => taskPhases.map((to) => [from, to] as const));

  test.each(pairs)('%s → %s', (from, to) => {
    const causes = taskKind.strategy.validateStatus?.(withPhase(to), withPhase(from)) ?? [];
    expect(causes.length === 0).toBe(from === to || legal.has(`${from}→${to}`));
  });

  test('are terminal exactly when they allow no further transition', () => {
    for (const phase of taskPhases) expect(isTerminal(phase)).toBe(taskTransitions[phase].length === 0);
  });

  test('begin with Pending', () => {
    expect(task().status.phase).toBe('Pending');
  });
});

describe('a task', () => {
  test('is immutable after creation, except for its tolerations', () => {
    const validate = (next: Task, old: Task) =>
      anyKind(taskKind).strategy.validate?.(next as never, old as never) ?? [];
    const old = task();
    expect(validate(task(), old)).toEqual([]);
    expect(validate(task({ tolerations: [{ operator: 'Exists' }] }), old)).toEqual([]);
    for (const change of [{ nodeName: 'n1' }, { priority: 9 }, { restartPolicy: 'Never' }, { hostname: 'x' }])
      expect(validate(task(change), old)).toMatchObject([{ field: 'spec', reason: 'FieldValueForbidden' }]);
  });

  test('counts as unchanged if only the order of its fields differs', () => {
    const validate = taskKind.strategy.validate!;
    const old = task({ nodeName: 'n1', hostname: 'x' });
    const reordered = { ...old, spec: Object.fromEntries(Object.entries(old.spec).reverse()) } as never;
    expect(validate(reordered, old)).toEqual([]);
  });

  test('has a grace period only if it is bound to a node and has not finished', () => {
    const grace = (subject: Task) => taskKind.strategy.gracePeriodSeconds?.(subject);
    expect(grace(task())).toBe(0);
    expect(grace(task({ nodeName: 'n1' }))).toBe(30);
    expect(grace(task({ nodeName: 'n1', terminationGracePeriodSeconds: 5 }, { phase: 'Running' }))).toBe(5);
    expect(grace(task({ nodeName: 'n1', terminationGracePeriodSeconds: 0 }))).toBe(1);
    expect(grace(task({ nodeName: 'n1' }, { phase: 'Unknown' }))).toBe(30);
    expect(grace(task({ nodeName: 'n1' }, { phase: 'Failed' }))).toBe(0);
  });

  test.each<[string, Task, string]>([
    ['waits for a node', task(), 'Pending'],
    ['is bound', task({ nodeName: 'n1' }), 'Starting'],
    ['runs', task({ nodeName: 'n1' }, { phase: 'Running' }), 'Running'],
    ['is over', task({ nodeName: 'n1' }, { phase: 'Succeeded' }), 'Succeeded'],
    ['ran out of memory', task({ nodeName: 'n1' }, { phase: 'Failed', reason: 'OOMKilled' }), 'OOMKilled'],
    [
      'crashes again and again',
      task(
        { nodeName: 'n1' },
        {
          phase: 'Running',
          containerStatuses: [
            {
              name: 'main',
              ready: false,
              restartCount: 3,
              state: { waiting: { reason: 'CrashLoopBackOff' } },
            },
          ],
        },
      ),
      'CrashLoopBackOff',
    ],
    [
      'was evicted from reclaimed resources',
      task(
        { nodeName: 'n1' },
        {
          phase: 'Failed',
          reason: 'RoomReclaimed',
          containerStatuses: [
            {
              name: 'main',
              ready: false,
              restartCount: 0,
              state: { terminated: { exitCode: 137, reason: 'Error' } },
            },
          ],
        },
      ),
      'RoomReclaimed',
    ],
    ['has scheduling gates', task({ schedulingGates: [{ name: 'quota' }] }), 'SchedulingGated'],
    ['is lost', task({ nodeName: 'n1' }, { phase: 'Unknown', reason: 'NodeLost' }), 'NodeLost'],
    [
      'is being stopped',
      task({ nodeName: 'n1' }, { phase: 'Running' }, { deletionTimestamp: '2030-01-01T00:00:00Z' }),
      'Terminating',
    ],
  ])('that %s shows that state in the Status column', (_name, subject, cell) => {
    expect(statusCell(subject, 0)).toBe(cell);
  });

  test('has requests that default to its limits', () => {
    const limits = { cpu: '1', memory: '64Mi' };
    const [container] = task({
      containers: [{ name: 'main', resources: { limits, requests: { cpu: '250m' } } }],
    }).spec.containers;
    expect(container?.resources.requests).toEqual({ cpu: '250m', memory: '64Mi' });
  });

  test('must set a limit when it requests huge pages', () => {
    const pages = { 'hugepages-2Mi': '4Mi' };
    const causesOf = (resources: object) =>
      taskKind.strategy.validate?.(task({ containers: [{ name: 'a', image: 'a', resources }] }), undefined);
    expect(causesOf({ limits: pages, requests: pages })).toEqual([]);
    expect(causesOf({ requests: pages })).toMatchObject([
      { message: 'a limit must be set when huge pages are requested' },
    ]);
  });
  test('reserves a host port separately for each protocol', () => {
    expect(hostPortKey({ containerPort: 53, protocol: 'UDP' })).toBe('UDP/53');
    expect(hostPortKey({ containerPort: 80, hostPort: 8080, protocol: 'TCP' })).toBe('TCP/8080');
  });

  test.each([
    ['10.0.0.7', 'TCP/80@10.0.0.7'],
    ['0.0.0.0', 'TCP/80'],
    ['::', 'TCP/80'],
  ])('reserves a host port on %s under the key %s', (hostIP, key) => {
    expect(hostPortKey({ containerPort: 80, protocol: 'TCP', hostIP })).toBe(key);
  });

  test('may use a host port on two addresses, but not on one address and the wildcard address', () => {
    const on = (...addresses: string[]) =>
      validateTemplateSpec(
        task({
          containers: [
            {
              name: 'main',
              image: 'busybox',
              ports: addresses.map((hostIP) => ({ containerPort: 80, hostPort: 80, hostIP })),
            },
          ],
        }).spec,
        'spec',
      );
    expect(on('10.0.0.7', '10.0.0.8')).toEqual([]);
    expect(on('10.0.0.7', '0.0.0.0')).toMatchObject([
      { message: 'host port TCP/80 is used more than once in this task' },
    ]);
    expect(on('here')).toMatchObject([
      { message: '"here" is not a valid IP address; expected an address such as 10.0.0.7' },
    ]);
  });
});
