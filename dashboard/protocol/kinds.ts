/** How the dashboard's server and pages refer to kinds and objects. */
import { kindsWith, names } from '../../api/kinds/names.ts';
import type { Traits } from '../../api/kinds/traits.ts';

/** A kind that the cluster serves, in its preferred version. */
export interface Kind {
  /** The name of the kind in addresses and queries; see `typeOf`. */
  type: string;
  group: string;
  apiVersion: string;
  kind: string;
  singular: string;
  shortNames: readonly string[];
  namespaced: boolean;
}

export interface ObjectAddress {
  type: string;
  namespace?: string | undefined;
  name: string;
}

/** An object as owner references, events and diagnoses name it. */
export interface ObjectReference {
  apiVersion?: string | undefined;
  kind: string;
  namespace?: string | undefined;
  name: string;
}

/** Returns `jobs` or `deployments.apps`: as on the command line, the core and Gantry groups are implied. */
export function typeOf({ plural, group }: { plural: string; group: string }): string {
  return qualified(plural, group);
}

/** Returns the object's name on the command line, such as `job/web` or `deployment.apps/web`. */
export function targetOf({ singular, group }: Pick<Kind, 'singular' | 'group'>, name: string): string {
  return `${qualified(singular, group)}/${name}`;
}

/** Appends the API group to the name of a type, unless the group is implied. */
export function qualified(name: string, group: string): string {
  return group === '' || group === 'gantry.dev' ? name : `${name}.${group}`;
}

/** The types that the list of workloads shows. */
export const workloadTypes = kindsWith(
  (traits) => isLocalWorkload(traits) && !traits.workload?.isRevision,
).map(typeOf);
/** The types whose objects get the page of a workload, which includes revisions such as ReplicaSets. */
export const workloadPageTypes = kindsWith(isLocalWorkload).map(typeOf);

/** A FleetDeployment has no tasks in this cluster, so it has its own pages. */
function isLocalWorkload({ workload }: Traits): boolean {
  return workload !== undefined && workload.type !== 'Fleet';
}

/** The type of the runs that each type of schedule starts. */
export const runTypes: ReadonlyMap<string, string> = new Map(
  Object.values(names).flatMap((kind) => {
    const { schedule } = kind.traits;
    return schedule ? [[typeOf(kind), typeOf(names[schedule.starts])]] : [];
  }),
);
export const cronTypes = [...runTypes.keys()];
