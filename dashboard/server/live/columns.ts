/**
 * The columns of each list, besides name, namespace, health and age. Kinds that are not listed here get the
 * columns of `gantry get`. Pure.
 */

import { previewNameAnnotation } from '../../../api/kinds/applications/application-names.ts';
import { currentRelease, shortCommit } from '../../../api/kinds/applications/application-state.ts';
import { poolLabel } from '../../../api/kinds/nodes/node-labels.ts';
import type {
  Application,
  CronJob,
  Event,
  Node,
  PersistentVolumeClaim,
  Queue,
  Task,
  Workflow,
} from '../../../api/kinds/resources.ts';
import { totalUsage } from '../../../api/kinds/scheduling/queue-usage.ts';
import {
  annotatedBytes,
  storageBytes,
  usedBytesAnnotation,
  volumeNodeAnnotation,
} from '../../../api/kinds/storage/volume-size.ts';
import { containerStatusesOf } from '../../../api/kinds/tasks/container-health.ts';
import { phaseCounts } from '../../../api/kinds/workflows/step-summaries.ts';
import type { Health } from '../../../api/meta/health.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { resourceAmounts } from '../../../api/meta/quantity.ts';
import { cronTypes, typeOf, workloadTypes } from '../../protocol/kinds.ts';
import type { Cell } from '../../protocol/live.ts';
import { shortText } from '../../protocol/short-texts.ts';
import { imagesOf, progressOf, workloadKindText } from '../../protocol/workloads.ts';
import type { Collection, Item } from './collection.ts';

/** What a cell can know about other objects. */
export interface Surroundings {
  healthOf: (object: AnyObject) => Health | undefined;
  /** Returns the newest object that `object` controls, such as the last run of a cron job. */
  lastRunOf: (object: AnyObject) => AnyObject | undefined;
}

type Columns<T> = Record<string, (object: T, surroundings: Surroundings) => Cell | undefined>;

const timeCell = (time: string | undefined): Cell | undefined => time && { time };
const linkCell = (kind: string, name: string | undefined, namespace?: string): Cell | undefined =>
  name && { link: { kind, name, namespace }, text: name };
const allocatable =
  (resource: string) =>
  ({ status }: Node): Cell => ({ resource, amount: resourceAmounts(status.allocatable)[resource] ?? 0 });

const maxUrls = 3;

const applications: Columns<Application> = {
  Source: ({ metadata, spec: { source } }) => {
    if (!source) return 'gantry apply';
    const ref = source.ref?.replace(/^refs\/heads\//, '');
    if (metadata.annotations?.[previewNameAnnotation] !== undefined) return `preview of ${ref}`;
    return ref ? `Git, ${ref}` : 'Git';
  },
  Release: ({ status }) => status.release,
  Commit: ({ status }) => shortCommit(currentRelease(status)?.commit ?? ''),
  URLs: ({ status: { urls = [] } }) =>
    urls.length > 0 ? { urls: urls.slice(0, maxUrls), total: urls.length } : undefined,
};

const workloads: Columns<AnyObject> = {
  Kind: workloadKindText,
  Tasks: (workload) => {
    const { done, desired, isBatch } = progressOf(workload);
    return `${done}/${desired} ${isBatch ? 'complete' : 'ready'}`;
  },
  Image: (workload) =>
    imagesOf(workload)
      .map((image) => image.replace(/(@sha256:\w{12})\w+$/, '$1…'))
      .join(', '),
};

const tasks: Columns<Task> = {
  Ready: ({ spec, status }) =>
    `${status.containerStatuses?.filter(({ ready }) => ready).length ?? 0}/${spec.containers.length}`,
  Restarts: (task) => containerStatusesOf(task).reduce((sum, { restartCount }) => sum + restartCount, 0),
  Node: ({ spec }) => linkCell('Node', spec.nodeName),
};

const nodes: Columns<Node> = {
  Address: ({ status }) => status.addresses?.find(({ type }) => type === 'InternalIP')?.address,
  Version: ({ status }) => status.nodeInfo?.kubeletVersion,
  Pool: ({ metadata }) => linkCell('NodePool', metadata.labels?.[poolLabel]),
  CPU: allocatable('cpu'),
  Memory: allocatable('memory'),
};

const schedules: Columns<CronJob> = {
  Schedule: ({ spec }) => `${spec.schedule} (${spec.timeZone ?? 'UTC'})`,
  'Last result': (cron, { lastRunOf, healthOf }) => {
    const run = lastRunOf(cron);
    const health = run && healthOf(run);
    return health && { health };
  },
  'Last run': (cron, { lastRunOf }) =>
    timeCell(lastRunOf(cron)?.metadata.creationTimestamp ?? cron.status?.lastScheduleTime),
  'Next run': ({ spec, status }) => (spec.suspend ? undefined : timeCell(status?.nextScheduleTime)),
};

const workflows: Columns<Workflow> = {
  Steps: ({ status }) => phaseCounts(status.steps ?? []),
  Template: ({ metadata, spec }) => linkCell('WorkflowTemplate', spec.template, metadata.namespace),
  Finished: ({ status }) => timeCell(status.completionTime),
};

const claims: Columns<PersistentVolumeClaim> = {
  Size: ({ spec, status }) => ({
    resource: 'storage',
    amount: storageBytes(status.capacity ?? spec.resources.requests),
  }),
  Used: (claim) => {
    const amount = annotatedBytes(claim, usedBytesAnnotation);
    return amount === undefined
      ? undefined
      : { resource: 'storage', amount, of: storageBytes(claim.status.capacity) };
  },
  Class: ({ spec }) => spec.storageClassName,
  Node: ({ metadata }) => linkCell('Node', metadata.annotations?.[volumeNodeAnnotation]),
};

const queues: Columns<Queue> = {
  Parent: ({ spec }) => linkCell('Queue', spec.parent),
  Weight: ({ spec }) => spec.weight,
  'Admitted tasks': ({ status }) => totalUsage(status).admitted,
  'Waiting tasks': ({ status }) => totalUsage(status).waiting,
};

const events: Columns<Event> = {
  Reason: ({ reason }) => reason,
  Type: ({ type }) => type,
  Object: ({ involvedObject: { apiVersion, kind, namespace, name } }) =>
    kind && name && { link: { apiVersion, kind, namespace, name }, text: `${kind.toLowerCase()}/${name}` },
  Message: ({ message }) => message,
  Count: ({ count }) => count ?? 1,
  'Last seen': ({ lastTimestamp, eventTime, metadata }) =>
    timeCell(lastTimestamp ?? eventTime ?? metadata.creationTimestamp),
};

const ownColumns = new Map<string, Columns<never>>([
  ...workloadTypes.map((type) => [type, workloads] as const),
  ...cronTypes.map((type) => [type, schedules] as const),
  ...Object.entries({
    applications,
    tasks,
    pods: tasks,
    nodes,
    queues,
    workflows,
    persistentvolumeclaims: claims,
    events,
  }),
]);

export function hasOwnColumns(type: string): boolean {
  return ownColumns.has(type);
}

export interface Column {
  name: string;
  cellOf: (item: Item, surroundings: Surroundings) => Cell;
}

export function columnsOf({ resource, columns }: Collection): Column[] {
  const own = ownColumns.get(typeOf(resource));
  if (own)
    return Object.entries(own).map(([name, read]) => ({
      name,
      cellOf: ({ object }, surroundings) => shortened(read(object as never, surroundings) ?? ''),
    }));
  return columns.flatMap(({ name, priority }, at): Column[] =>
    priority || /^(name|age|created at)$/i.test(name)
      ? []
      : [{ name, cellOf: ({ cells }) => tableCell(cells?.[at]) }],
  );
}

function tableCell(value: unknown): Cell {
  if (typeof value === 'number') return value;
  return value === '<none>' ? '' : shortened(String(value ?? ''));
}

function shortened(cell: Cell): Cell {
  return typeof cell === 'string' ? shortText(cell) : cell;
}
