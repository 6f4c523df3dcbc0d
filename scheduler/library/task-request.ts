/**
 * A task as described by a user of the library. It is converted to the equivalent Task manifest fields for
 * scheduling.
 */
import { hostnameLabel } from '../../api/kinds/names.ts';
import type { Task } from '../../api/kinds/tasks/task.ts';
import type { Affinity, SpreadConstraint } from '../../api/kinds/tasks/task-spec.ts';
import type { Quantities } from '../../client/framework/offer.ts';
import { JsonMemo } from '../../lib/memo.ts';
import { type SchedulingTask, schedulingTask } from '../core/snapshot/scheduling-task.ts';
import { portCount } from './offered-nodes.ts';

export interface TaskRequest {
  /** An ID that is unique among pending and running tasks. */
  id: string;
  requests: Quantities;
  /**
   * The number of host ports that the task needs. The scheduler chooses the port numbers, and returns them
   * with the task's assignment to a node.
   */
  ports?: number;
  /**
   * The task's labels, which plugins can read. They also act as the selector for the task's `uniqueBy` and
   * `balancedBy` constraints. Those constraints count only tasks that have all of these labels.
   */
  labels?: Readonly<Record<string, string>>;
  /**
   * The task's priority, which defaults to 0. Tasks with a higher priority are scheduled first. Tasks with
   * equal priority are scheduled in the order in which the caller listed them.
   */
  priority?: number;
  /** Hard constraints. The task is never placed on a node that violates any of them. */
  constraints?: readonly Constraint[];
  /** Soft constraints. Nodes that satisfy them are preferred. */
  softConstraints?: readonly Constraint[];
}

export type Constraint =
  /** Requires a node on which the label `label` has one of the given `values`. */
  | { label: string; values: readonly string[] }
  /**
   * Keeps the task apart from other tasks that have all of its labels. The value is the key of a node label.
   * For example, if a task is labeled `app=db`, then `uniqueBy: 'zone'` rules out zones that already run an
   * `app=db` task. In `softConstraints`, such zones are only avoided if possible.
   */
  | { uniqueBy: string }
  /**
   * Spreads tasks evenly over the values of this node label, with a maximum skew of 1. Only tasks that have
   * all the labels of the task being placed are counted.
   */
  | { balancedBy: string }
  /** Requires that no other task runs on the node. */
  | { exclusive: true };

/**
 * Caches the result of converting a TaskRequest to the scheduler's internal form. Many requests can share an
 * entry, because they often differ only in their ID and queue position.
 */
const convertedTasks = new JsonMemo<SchedulingTask>(1000);

/**
 * Converts a request to the scheduler's internal form. `order` is its position among tasks of equal priority.
 */
export function toSchedulingTask(request: TaskRequest, order: number): SchedulingTask {
  const { id, requests, ports, labels, priority, constraints, softConstraints } = request;
  const cacheKey = [requests, ports, labels, priority, constraints, softConstraints];
  const common = convertedTasks.get(cacheKey, () => schedulingTask(taskOf(request)));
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

/**
 * Each soft constraint of a task is converted to a preferred affinity term. All those terms get this weight.
 */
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
