/** Decides which jobs and local volumes shared storage needs, and how its settings change. Pure functions. */
import type { Job, Node, PersistentVolume } from '../../../api/kinds/resources.ts';
import type { SharedSettings, SharedStatus } from '../../../api/kinds/storage/shared-storage.ts';
import type { Draft } from '../../../client/client.ts';
import { dataJob, monitorJob, storeName, storeVolume } from './jobs.ts';
import { holdsData, nextMonitors } from './members.ts';

export interface SharedFacts {
  settings: SharedSettings;
  /** Undefined if the operator has not reported lately. */
  status: SharedStatus | undefined;
  nodes: readonly Node[];
  /** The names of the existing local volumes of shared storage. */
  stores: ReadonlySet<string>;
}

export interface SharedPlan {
  settings: SharedSettings;
  stores: Draft<PersistentVolume>[];
  jobs: Draft<Job>[];
}

export function decideSharedStorage({ settings: old, status, nodes, stores }: SharedFacts): SharedPlan {
  const monitors = nextMonitors(old.monitors, nodes, status);
  const settings = { ...old, monitors, isNew: old.isNew && status === undefined };
  const plan: SharedPlan = { settings, stores: [], jobs: [] };
  for (const node of nodes) {
    const { name } = node.metadata;
    const monitor = monitors.find((each) => each.node === name);
    // Store no data while `isNew` is set, because the monitors could still replace the Ceph cluster with an empty one.
    const hasData = !settings.isNew && holdsData(node, { isMember: stores.has(storeName(name)), status });
    if (monitor || hasData) plan.stores.push(storeVolume(node, settings.nodeSize));
    if (monitor) plan.jobs.push(monitorJob(monitor, settings));
    if (hasData) plan.jobs.push(dataJob(name, settings));
  }
  return plan;
}
