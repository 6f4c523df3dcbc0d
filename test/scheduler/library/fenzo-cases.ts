/**
 * The behavior that Fenzo's documentation and tests specify for a framework scheduler, as tables. Each case
 * names the test in Netflix/Fenzo (fenzo-core/src/test/java/com/netflix/fenzo) that its numbers come from.
 */
import type { Offer, TaskRequest, TaskSchedulerOptions } from '../../../scheduler/library/index.ts';

export interface Call {
  /** Seconds since the previous call. */
  after?: number;
  tasks?: TaskRequest[];
  offers?: Offer[];
  /**
   * The expected result. `placed` is the number of tasks per node in descending order, `unplaced` the number
   * of tasks that fit nowhere, and `unused` the number of offers returned.
   */
  expect: {
    placed?: number[];
    on?: string[];
    unplaced?: number;
    unused?: number;
    scaling?: Scaled[];
    leaving?: string[];
  };
}

export interface Scaled {
  group: string;
  add?: number;
  remove?: number;
}

export interface FenzoCase {
  name: string;
  source: string;
  options?: TaskSchedulerOptions;
  calls: Call[];
}

let offerCount = 0;

export interface HostOptions {
  cpu: number;
  memory: number;
  ports?: [number, number][];
  labels?: Record<string, string>;
  more?: Record<string, number>;
}

export function offer(
  node: string,
  { cpu, memory, ports = [[1, 10]], labels = {}, more = {} }: HostOptions,
): Offer {
  return {
    id: `offer-${++offerCount}`,
    node,
    labels,
    resources: { cpu, memory: `${memory}M`, ...more },
    ports: ports.map(([begin, end]) => ({ begin, end })),
  };
}

export const hosts = (count: number, words: HostOptions, prefix = 'host'): Offer[] =>
  Array.from({ length: count }, (_, at) => offer(`${prefix}${at}`, words));

let taskCount = 0;

export function task(cpu: number, memory: number, more: Partial<TaskRequest> = {}): TaskRequest {
  return { id: `task-${++taskCount}`, requests: { cpu, memory: `${memory}M` }, ...more };
}

export const tasks = (count: number, ...words: Parameters<typeof task>): TaskRequest[] =>
  Array.from({ length: count }, () => task(...words));

const small = { cpu: 4, memory: 100 };
const machine = { cpu: 4, memory: 4000 };
const inZone = (zone: string): HostOptions => ({ ...machine, labels: { zone } });
const threeZones = (): Offer[] => ['A', 'B', 'C'].map((zone) => offer(`host${zone}`, inZone(zone)));
const held = { holdOffersSeconds: 3600 };

export const placing: FenzoCase[] = [
  {
    name: 'tasks use up one offer',
    source: 'BasicSchedulerTests.testScheduler1',
    calls: [
      { tasks: [task(1, 10), task(2, 10), task(1, 10)], offers: hosts(1, small), expect: { placed: [3] } },
    ],
  },
  {
    name: 'a task that requests more cpu than is offered stays unplaced',
    source: 'BasicSchedulerTests.testInsufficientCPUs, …2',
    calls: [
      { tasks: [task(5, 10)], offers: hosts(1, small), expect: { placed: [], unplaced: 1, unused: 1 } },
      {
        tasks: [task(2, 10), task(2, 10), task(1, 10)],
        offers: hosts(1, small),
        expect: { placed: [2], unplaced: 1 },
      },
    ],
  },
  {
    name: 'the same for memory, ports and any other resource',
    source: 'BasicSchedulerTests.testInsufficientMemory, …Ports, …NetworkMbps',
    calls: [
      { tasks: tasks(3, 1, 95), offers: hosts(1, small), expect: { placed: [1], unplaced: 2 } },
      { tasks: tasks(3, 1, 10, { ports: 6 }), offers: hosts(1, small), expect: { placed: [1], unplaced: 2 } },
      {
        tasks: tasks(3, 1, 5, { requests: { cpu: 1, network: 512 } }),
        offers: hosts(1, { ...small, more: { network: 1024 } }),
        expect: { placed: [2], unplaced: 1 },
      },
    ],
  },
  {
    name: 'several offers of one host are combined',
    source: 'BasicSchedulerTests.testMultipleOffersOnOneHost',
    calls: [
      {
        tasks: tasks(4, 1, 40, { ports: 1 }),
        offers: [
          offer('host1', { cpu: 2, memory: 20, ports: [[1, 5]] }),
          offer('host1', { cpu: 2, memory: 60, ports: [[6, 10]] }),
        ],
        expect: { placed: [2], unplaced: 2, unused: 0 },
      },
    ],
  },
  {
    name: 'an offer that was of no use is there for the next call',
    source: 'BasicSchedulerTests.testOfferReuse',
    options: held,
    calls: [
      { tasks: [task(5, 10)], offers: hosts(1, small), expect: { placed: [], unused: 0 } },
      { tasks: [task(4, 10)], expect: { placed: [1] } },
      { tasks: [task(1, 10)], expect: { placed: [], unplaced: 1 } },
    ],
  },
  {
    name: 'offers come back when they are old, and are not used after that',
    source: 'OfferRejectionsTest.testTimedOfferRejects',
    options: { holdOffersSeconds: 3 },
    calls: [
      { offers: hosts(100, machine), expect: { unused: 0 } },
      { after: 2, expect: { unused: 0 } },
      { after: 1, tasks: [task(1, 10)], expect: { placed: [], unplaced: 1, unused: 100 } },
    ],
  },
  {
    name: 'what is left of a host with a task comes back too',
    source: 'OfferRejectionsTest.testPartialOfferReject',
    options: { holdOffersSeconds: 3 },
    calls: [
      { tasks: [task(1, 1000)], offers: [offer('host0', machine)], expect: { placed: [1] } },
      { offers: [offer('host0', { cpu: 3, memory: 3000 })], expect: { unused: 0 } },
      { after: 3, expect: { unused: 1 } },
    ],
  },
  {
    name: 'two tasks of one cpu share a host, and the fuller host is taken first',
    source: 'BinPackingSchedulerTests.testCPUBinPacking1, …2',
    options: { fitness: { pack: ['cpu'] } },
    calls: [
      { tasks: tasks(2, 1, 10), offers: hosts(2, machine), expect: { placed: [2] } },
      { tasks: [task(2, 10)], offers: [offer('host1', machine)], expect: { on: ['host1'] } },
      {
        tasks: [task(1, 10)],
        offers: [offer('host0', { cpu: 3, memory: 100 }), offer('host1', { cpu: 1, memory: 100 })],
        expect: { on: ['host1'] },
      },
    ],
  },
  ...(['cpu', 'memory'] as const).map(
    (resource): FenzoCase => ({
      name: `packed by ${resource}, tasks fill the small hosts, and one is left for a large one`,
      source: 'BinPackingSchedulerTests.test…BinPackingWithSeveralHosts',
      options: { fitness: { pack: [resource] } },
      calls: [
        {
          tasks: tasks(41, 1, 100),
          offers: [
            ...hosts(10, { cpu: 8, memory: 800 }, 'a-large'),
            ...hosts(10, { cpu: 4, memory: 400 }, 'small'),
          ],
          expect: { placed: [4, 4, 4, 4, 4, 4, 4, 4, 4, 4, 1] },
        },
      ],
    }),
  ),
  ...(['cpu', 'memory'] as const).map(
    (resource): FenzoCase => ({
      name: `spread by ${resource}, each has a host`,
      source: 'SpreadingSchedulerTests',
      options: { fitness: { spread: [resource] } },
      calls: [
        {
          tasks: tasks(10, 1, 256),
          offers: hosts(10, { cpu: 4, memory: 1024 }),
          expect: { placed: Array.from({ length: 10 }, () => 1) },
        },
      ],
    }),
  ),
];

const co = { labels: { job: 'co' } };

export const constrained: FenzoCase[] = [
  {
    name: 'a zone each; without the constraint they share one host',
    source: 'ConstraintsTests.testHardConstraint1, …2',
    calls: [
      { tasks: tasks(3, 1, 1000), offers: threeZones(), expect: { placed: [3] } },
      {
        tasks: tasks(4, 1, 1000, { ...co, constraints: [{ uniqueBy: 'zone' }] }),
        offers: threeZones(),
        expect: { placed: [1, 1, 1], unplaced: 1 },
      },
    ],
  },
  {
    name: 'a soft constraint blocks no task: three tasks on two hosts',
    source: 'ConstraintsTests.testSoftConstraint1, …2',
    calls: [
      {
        tasks: tasks(3, 1, 1000, { ...co, softConstraints: [{ uniqueBy: 'zone' }] }),
        offers: threeZones().slice(0, 2),
        expect: { placed: [2, 1] },
      },
    ],
  },
  ...[true, false].map(
    (isHard): FenzoCase => ({
      name: `six over three zones are two in each, ${isHard ? 'as a hard constraint' : 'as a soft constraint'}`,
      source: 'ConstraintsTests.testBalancedHostAttr…Constraint',
      calls: [
        {
          tasks: tasks(6, 1, 500, {
            ...co,
            [isHard ? 'constraints' : 'softConstraints']: [{ balancedBy: 'zone' }],
          }),
          offers: threeZones(),
          expect: { placed: [2, 2, 2] },
        },
      ],
    }),
  ),
  {
    name: 'an exclusive task gets an empty host, and keeps others out',
    source: 'ConstraintsTests.testExclusiveHostConstraint, …OnExistingTask',
    calls: [
      { tasks: [task(1, 10)], offers: [offer('host0', machine)], expect: { on: ['host0'] } },
      {
        tasks: [task(1, 10, { constraints: [{ exclusive: true }] })],
        offers: hosts(2, { cpu: 3, memory: 3000 }),
        expect: { on: ['host1'] },
      },
      {
        tasks: [task(1, 10)],
        offers: [offer('host1', { cpu: 2, memory: 2000 })],
        expect: { placed: [], unplaced: 1 },
      },
    ],
  },
  {
    name: 'the value of an attribute, as a hard and as a soft constraint',
    source: 'ConstraintsProvider.getHostAttributeHardConstraint',
    calls: [
      {
        tasks: [
          task(1, 10, { constraints: [{ label: 'zone', values: ['C', 'D'] }] }),
          task(1, 10, { softConstraints: [{ label: 'zone', values: ['D', 'B'] }] }),
          task(1, 10, { constraints: [{ label: 'zone', values: ['D'] }] }),
        ],
        offers: threeZones(),
        expect: { on: ['hostB', 'hostC'], unplaced: 1 },
      },
    ],
  },
];

const type = (name: string): HostOptions => ({ cpu: 4, memory: 40_000, labels: { type: name } });
const group = { name: '4-core', labels: { type: '4-core' }, minIdle: 5, maxIdle: 10, cooldownSeconds: 2 };
const other = { ...group, name: '8-core', labels: { type: '8-core' } };
const one = { cpu: 1, memory: '1000M' };

export const scaled: FenzoCase[] = [
  {
    name: 'without idle hosts, as many are asked for as may be idle; again when those are in use',
    source: 'AutoScalerTest.scaleUpTest1, …2',
    options: { ...held, groups: [group] },
    calls: [
      { expect: { scaling: [{ group: '4-core', add: 10 }] } },
      { after: 1, expect: { scaling: [] } },
      { tasks: tasks(40, 1, 100), offers: hosts(10, type('4-core')), expect: { unplaced: 0, scaling: [] } },
      { after: 1, expect: { scaling: [{ group: '4-core', add: 10 }] } },
    ],
  },
  {
    name: 'only the group that is short is asked for',
    source: 'AutoScalerTest.testTwoRulesOneNeedsScaleUp',
    options: { ...held, groups: [group, other] },
    calls: [{ offers: hosts(10, type('4-core')), expect: { scaling: [{ group: '8-core', add: 10 }] } }],
  },
  {
    name: 'idle hosts above maxIdle are removed',
    source: 'AutoScalerTest.testSimpleScaleDownAction',
    options: { ...held, groups: [group] },
    calls: [
      {
        tasks: tasks(4, 1, 1000),
        offers: hosts(13, type('4-core')),
        expect: { placed: [4], scaling: [{ group: '4-core', remove: 2 }], unused: 2 },
      },
    ],
  },
  {
    name: 'scale-down keeps idle hosts balanced across zones',
    source: 'AutoScalerTest.testScaleDownBalanced',
    options: { ...held, groups: [{ ...group, minIdle: 3, maxIdle: 12, balancedBy: 'zone' }] },
    calls: [
      {
        tasks: tasks(8, 1, 10_000, { constraints: [{ label: 'zone', values: ['1'] }] }),
        offers: [0, 1, 2].flatMap((zone) =>
          hosts(6, { ...type('4-core'), labels: { type: '4-core', zone: `${zone}` } }, `zone${zone}-`),
        ),
        expect: { placed: [4, 4], scaling: [{ group: '4-core', remove: 4 }], leaving: ['zone0', 'zone2'] },
      },
    ],
  },
  {
    name: 'a host chosen for removal is not used, even if it is offered',
    source: 'AutoScalerTest.testScaledDownHostOffer',
    options: { ...held, groups: [group] },
    calls: [
      { offers: hosts(13, type('4-core')), expect: { scaling: [{ group: '4-core', remove: 3 }], unused: 3 } },
      {
        tasks: tasks(13, 4, 1000),
        offers: hosts(13, type('4-core')).slice(7, 10),
        expect: { placed: Array.from({ length: 10 }, () => 1), unplaced: 3 },
      },
    ],
  },
  {
    name: 'hosts for tasks that fit nowhere are asked for at once, and once for each',
    source: 'AutoScalerTest.testResourceShortfall',
    options: { ...held, groups: [{ ...group, resources: one }] },
    calls: [
      {
        tasks: tasks(2, 1, 1000),
        offers: hosts(2, { cpu: 1, memory: 1000, labels: group.labels }),
        expect: { placed: [1, 1], scaling: [{ group: '4-core', add: 10 }] },
      },
      { after: 3, tasks: tasks(18, 1, 1000), expect: { scaling: [{ group: '4-core', add: 18 }] } },
      { tasks: tasks(30, 1, 1000), expect: { scaling: [{ group: '4-core', add: 30 }] } },
    ],
  },
  {
    name: 'a group stays within its size',
    source: 'AutoScalerTest, minSize and maxSize',
    options: {
      ...held,
      groups: [
        { ...group, resources: one, maxSize: 7 },
        { ...other, minIdle: 0, minSize: 12 },
      ],
    },
    calls: [
      {
        tasks: tasks(40, 1, 1000),
        offers: hosts(14, type('8-core'), 'big').map((one) => ({ ...one, resources: { cpu: 0.5 } })),
        expect: {
          scaling: [
            { group: '4-core', add: 7 },
            { group: '8-core', remove: 2 },
          ],
        },
      },
    ],
  },
];
