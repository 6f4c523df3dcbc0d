/** What a NodePool looks like. Its node is pool-template.ts, what must hold between its fields node-pool-rules.ts. */
import Type, { type Static } from 'typebox';
import { names } from '../names.ts';
import { taintShape } from '../nodes/node.ts';
import {
  closedObject,
  conditionsShape,
  count,
  list,
  objectShape,
  oneOf,
  optional,
  quantities,
  quantity,
  stringMap,
  text,
  time,
  withDefault,
} from '../shapes.ts';

const templateShape = closedObject(
  {
    cpu: quantity('Cores that tasks can have on such a machine.'),
    memory: quantity('Memory that they can have.'),
    resources: withDefault(
      quantities(
        'What else it has, such as ephemeral-storage or nvidia.com/gpu. Default: room for 110 tasks.',
      ),
      {},
    ),
    labels: withDefault(stringMap('Labels of its node.'), {}),
    taints: withDefault(
      list(taintShape, 'Taints of its node.', { mapKeys: ['key', 'effect'], mergeKey: false }),
      [],
    ),
  },
  { description: 'What each machine of the pool is like.' },
);

const webhookShape = closedObject({
  url: text(
    'https://…, or http:// on the machine of the controllers. It gets a POST with the request as JSON.',
  ),
  secret: optional(
    text(
      'A Secret in kube-system of the type gantry.dev/machine-provider: its token, and the host it is for.',
    ),
  ),
  caBundle: optional(text('Certificates, PEM in base64, that its own must lead to; else the system knows.')),
});

const callShape = (description: string) =>
  closedObject(
    {
      command: optional(
        list(
          Type.String({ maxLength: 4096 }),
          'A program in the directory --machine-providers of the controllers, and its arguments. No shell reads them.',
          { minItems: 1, maxItems: 64 },
        ),
      ),
      webhook: optional(webhookShape),
      timeout: withDefault(text('How long it may take. It is called again after that.'), '2m'),
    },
    { description: `${description} One of command and webhook.` },
  );

const nodePoolSpecShape = closedObject(
  {
    min: withDefault(count('Machines it always has.', { maximum: 1000 }), 0),
    max: count('The most machines there can be, with those that are not returned yet.', { maximum: 1000 }),
    warm: withDefault(count('Idle machines that are kept ready for what comes.', { maximum: 1000 }), 0),
    cost: withDefault(
      Type.Number({
        minimum: 0,
        description: 'Of a machine, beside those of other pools: the cheapest are fetched.',
      }),
      1,
    ),
    template: templateShape,
    provision: callShape(
      'Fetches a machine. It may be called again for the same id, and then fetches no other.',
    ),
    release: callShape('Returns a machine. It succeeds too when the machine is no more, or never was.'),
    idleAfter: withDefault(text('How long a machine has nothing to do before it is returned.'), '10m'),
    balancedBy: optional(
      text(
        'A label of nodes, such as their zone. Of idle machines, those go first whose value most have. Default: the oldest.',
      ),
    ),
    arrivesWithin: withDefault(text('How long a machine may take to join. It is returned after that.'), '5m'),
    lostAfter: withDefault(text('How long a node is unreachable before its machine is returned.'), '15m'),
  },
  { description: 'What machines there can be, and how they come and go.' },
);

const machinePhases = ['Asked', 'Arriving', 'Joined', 'Leaving', 'Returning'] as const;

const machineShape = closedObject(
  {
    id: text('By which it is fetched and returned.'),
    phase: oneOf(
      machinePhases,
      'Asked: to be fetched. Arriving: fetched, has not joined. Joined: a node. Leaving: its tasks move. Returning: to be returned.',
    ),
    since: time('When that began.'),
    node: optional(text('Its node.')),
    failures: optional(count('Calls for it that have failed since.')),
    retryTime: optional(time('When it is called for again.')),
    message: optional(text('Why it is where it is.')),
  },
  { description: 'A machine that is there, or may be.' },
);

const nodePoolStatusShape = closedObject(
  {
    wanted: optional(
      count(
        'Nodes it is to have, those on their way included and those that leave not. By the scheduler; absent: min.',
      ),
    ),
    leaving: optional(list(Type.String(), 'Nodes to empty and return. By the scheduler.')),
    reason: optional(text('Why it is to have so many. By the scheduler.')),
    nodes: withDefault(count('Nodes it has.'), 0),
    ready: withDefault(count('Of these, those that take tasks.'), 0),
    arriving: withDefault(count('Machines that are asked for and have not joined.'), 0),
    arrivalSeconds: optional(
      count(
        'What the slowest of the latest machines took to join. For one that takes much longer, another is fetched.',
      ),
    ),
    machines: optional(list(machineShape, 'Its machines.', { mapKeys: ['id'], maxItems: 2000 })),
    asked: optional(count('How many machines were ever asked for: each has a number of its own.')),
    failures: optional(count('Calls in a row that fetched nothing, and machines that did not join.')),
    failure: optional(text('What the last of them said.')),
    retryTime: optional(time('When the next one is asked for, after failures.')),
    conditions: optional(conditionsShape),
  },
  { description: 'What it has, and is to have.' },
);

export const description = 'Machines that come when tasks wait for room, and go when they are idle.';

export const nodePoolShape = objectShape(
  names.NodePool,
  { spec: nodePoolSpecShape, status: withDefault(nodePoolStatusShape, {}) },
  description,
);

export type NodePool = Static<typeof nodePoolShape>;
export type Machine = Static<typeof machineShape>;
export type ProviderCall = NodePool['spec']['provision'];
