/** What users of the library ask for, and what that is to the core: the fields of a manifest that mean the same. */
import { hostnameLabel } from '../../api/kinds/names.ts';
import type { Task } from '../../api/kinds/tasks/task.ts';
import type { Affinity, SpreadConstraint } from '../../api/kinds/tasks/task-spec.ts';
import type { Quantities } from '../../client/framework/offer.ts';
import { JsonMemo } from '../../lib/memo.ts';
import { type SchedulingTask, schedulingTask } from '../core/cell/scheduling-task.ts';
import { portCount } from './offered-nodes.ts';

export interface TaskRequest {
  /** Unique among the tasks that wait or run. */
  id: string;
  requests: Quantities;
  /** How many of the node's ports it needs; which ones, the assignment says. */
  ports?: number;
  /** Which tasks are its like: those that have all of its labels. Plugins see them, too. */
  labels?: Readonly<Record<string, string>>;
  /** Higher goes first; of equals, in the order they are given. Default 0. */
  priority?: number;
  /** Nodes that break one of them are out of the question. */
  constraints?: readonly Constraint[];
  /** Nodes that keep them are preferred. */
  softConstraints?: readonly Constraint[];
}

export type Constraint =
  /** The node's label has one of these values. */
  | { label: string; values: readonly string[] }
  /** No two of its like on nodes with the same value of this label. */
  | { uniqueBy: string }
  /** As many of its like with one value of this label as with any other, give or take one. */
  | { balancedBy: string }
  /** Nobody else on its node. */
  | { exclusive: true };

/** Tasks come in many copies; these differ in nothing but what `asked` puts in. */
const alike = new JsonMemo<SchedulingTask>(1000);

/** `order`: where it stands among tasks of equal priority. */
export function asked(request: TaskRequest, order: number): SchedulingTask {
  const { id, requests, ports, labels, priority, constraints, softConstraints } = request;
  const asksFor = [requests, ports, labels, priority, constraints, softConstraints];
  const common = alike.get(asksFor, () => schedulingTask(taskOf(request)));
  return { ...common, uid: id, key: id, created: String(order).padStart(16, '0') };
}

function taskOf(request: TaskRequest): Task {
  const { requests, ports = 0, labels = {}, priority = 0 } = request;
  const { constraints = [], softConstraints = [] } = request;
  const all = Object.entries(requests).map(([name, quantity]) => [name, String(quantity)]);
  const spread = [...balancing(constraints, request, true), ...balancing(softConstraints, request, false)];
  return {
    apiVersion: 'gantry.dev/v1',
    kind: 'Task',
    metadata: { name: '', labels },
    spec: {
      terminationGracePeriodSeconds: 0,
      schedulerName: '',
      priority,
      containers: [
        { name: '', resources: { requests: { ...Object.fromEntries(all), [portCount]: String(ports) } } },
      ],
      ...(constraints.length + softConstraints.length > 0 ? { affinity: affinityOf(request) } : {}),
      ...(spread.length > 0 ? { topologySpreadConstraints: spread } : {}),
    },
    status: { phase: 'Pending' },
  };
}

/** Preferences all weigh the same. */
const weight = 100;

function affinityOf(request: TaskRequest): Affinity {
  const { constraints = [], softConstraints = [] } = request;
  const required = constraints.flatMap(matching);
  return {
    nodeAffinity: {
      ...(required.length > 0
        ? {
            requiredDuringSchedulingIgnoredDuringExecution: {
              nodeSelectorTerms: [{ matchExpressions: required }],
            },
          }
        : {}),
      preferredDuringSchedulingIgnoredDuringExecution: softConstraints
        .flatMap(matching)
        .map((expression) => ({ weight, preference: { matchExpressions: [expression] } })),
    },
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: apartFrom(constraints, request),
      preferredDuringSchedulingIgnoredDuringExecution: apartFrom(softConstraints, request).map(
        (podAffinityTerm) => ({ weight, podAffinityTerm }),
      ),
    },
  };
}

function matching(constraint: Constraint) {
  if (!('label' in constraint)) return [];
  return [{ key: constraint.label, operator: 'In' as const, values: [...constraint.values] }];
}

function apartFrom(constraints: readonly Constraint[], { labels = {} }: TaskRequest) {
  return constraints.flatMap((constraint) => {
    if ('uniqueBy' in constraint)
      return [{ topologyKey: constraint.uniqueBy, labelSelector: { matchLabels: labels } }];
    return 'exclusive' in constraint ? [{ topologyKey: hostnameLabel, labelSelector: {} }] : [];
  });
}

function balancing(
  constraints: readonly Constraint[],
  { labels = {} }: TaskRequest,
  isHard: boolean,
): SpreadConstraint[] {
  return constraints.flatMap((constraint) => {
    if (!('balancedBy' in constraint)) return [];
    return [
      {
        maxSkew: 1,
        topologyKey: constraint.balancedBy,
        whenUnsatisfiable: isHard ? 'DoNotSchedule' : 'ScheduleAnyway',
        labelSelector: { matchLabels: labels },
        nodeAffinityPolicy: 'Honor',
        nodeTaintsPolicy: 'Ignore',
      } as const,
    ];
  });
}
