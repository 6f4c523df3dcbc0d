/** How the dashboard's server and pages refer to kinds and objects. */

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

function qualified(name: string, group: string): string {
  return group === '' || group === 'gantry.dev' ? name : `${name}.${group}`;
}

export const workloadTypes = [
  'jobs',
  'deployments.apps',
  'statefulsets.apps',
  'daemonsets.apps',
  'jobs.batch',
];
/** The type of the runs that each type of schedule starts. */
export const runTypes: ReadonlyMap<string, string> = new Map([
  ['cronjobs', 'jobs'],
  ['cronworkflows', 'workflows'],
  ['cronjobs.batch', 'jobs.batch'],
]);
export const cronTypes = [...runTypes.keys()];
