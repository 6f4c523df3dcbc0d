/**
 * Resolves the resource names that users type: `jobs`, `job`, `gj`, `Job`, `jobs.gantry.dev`,
 * `jobs.v1.gantry.dev`, or a category such as `all`. If two API groups share a name, Gantry's own kind wins.
 * Pure functions.
 */

import { names } from '../../api/kinds/names.ts';
import type { Resource } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { didYouMean } from '../../api/meta/field-path.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';

/** An API resource from discovery: its names, verbs and subresources. */
export interface ApiResource extends Resource<AnyObject> {
  verbs: readonly string[];
  subresources: readonly string[];
}

/**
 * Returns the best matching resource for a name, or all members of a category. Returns an empty list for an
 * unknown name.
 */
export function resourcesNamed(word: string, resources: readonly ApiResource[]): ApiResource[] {
  const wanted = word.toLowerCase();
  const [first] = resources.filter((resource) => isCalled(resource, wanted)).sort(byPreference);
  // Gantry and Kubernetes can both have a kind with the same name. In that case, prefer Gantry's kind. Do so
  // even for a short name that only the Kubernetes kind declares: `cj` resolves to Gantry's CronJob.
  const own = wanted.includes('.') ? undefined : resources.find((each) => isOwnKind(each, first));
  if (first) return [own ?? first];
  const members = resources.filter(
    (resource) =>
      resource.categories.includes(wanted) && resource.verbs.includes('list') && !isView(resource),
  );
  return members.filter((member, at) => members.findIndex((each) => isSameKind(each, member)) === at);
}

function isOwnKind({ group, kind }: ApiResource, named: ApiResource | undefined): boolean {
  return group === names.Job.group && kind === named?.kind;
}

/** Returns whether two resources are the same kind, regardless of API version. */
function isSameKind(left: ApiResource, right: ApiResource): boolean {
  return left.group === right.group && left.plural === right.plural;
}

/**
 * Returns whether the resource is Pod, which the API server serves by converting Tasks. Categories such as
 * `all` omit Pods, so that no task is listed twice.
 */
function isView({ group, plural }: ApiResource): boolean {
  return group === names.Pod.group && plural === names.Pod.plural;
}

/**
 * Returns whether the text matches one of the resource's names, as `name`, `name.group` or
 * `name.version.group`.
 */
function isCalled(resource: ApiResource, wanted: string): boolean {
  const dot = wanted.indexOf('.');
  const name = dot < 0 ? wanted : wanted.slice(0, dot);
  const qualifier = dot < 0 ? undefined : wanted.slice(dot + 1);
  const names = [resource.plural, resource.singular, resource.kind.toLowerCase(), ...resource.shortNames];
  if (!names.includes(name)) return false;
  return (
    qualifier === undefined ||
    qualifier === resource.group ||
    qualifier === `${resource.version}.${resource.group}`.replace(/\.$/, '')
  );
}

function byPreference(left: ApiResource, right: ApiResource): number {
  return rank(left.group) - rank(right.group);
}

function rank(group: string): number {
  if (group === 'gantry.dev') return 0;
  return group === '' ? 1 : 2;
}

export function ofKind(
  apiVersion: string,
  kind: string,
  resources: readonly ApiResource[],
): ApiResource | undefined {
  return resources.find((resource) => resource.apiVersion === apiVersion && resource.kind === kind);
}

export function unknownResource(word: string, resources: readonly ApiResource[]): ApiError {
  const names = resources.flatMap(({ plural, singular, shortNames }) => [plural, singular, ...shortNames]);
  const guess = didYouMean(word, names);
  const hint = guess ? `; did you mean "${guess}"?` : '; see `gantry api-resources`';
  return new ApiError('NotFound', `the server has no resource type "${word}"${hint}`);
}

/** Returns the error for an unknown kind, with a suggestion for the right kind or apiVersion. */
export function unknownKind(apiVersion: string, kind: string, resources: readonly ApiResource[]): ApiError {
  const [sameKind] = resources.filter((resource) => resource.kind === kind).sort(byPreference);
  const guess = didYouMean(
    kind,
    resources.map((resource) => resource.kind),
  );
  const guessed = resources.filter((resource) => resource.kind === guess).sort(byPreference);
  const meant = sameKind ?? guessed.find((resource) => resource.apiVersion === apiVersion) ?? guessed[0];
  const hint = meant
    ? `; did you mean kind "${meant.kind}" in apiVersion "${meant.apiVersion}"?`
    : '; see `gantry api-resources`';
  return new ApiError('NotFound', `the server has no kind "${kind}" in apiVersion "${apiVersion}"${hint}`);
}

/**
 * Formats an object's name for messages, such as `job/web`. Groups other than core and gantry.dev are
 * included: `lease.coordination.k8s.io/n1`.
 */
export function shownName(resource: Pick<ApiResource, 'singular' | 'group'>, name: string): string {
  return `${shownType(resource)}/${name}`;
}

export function shownType({ singular, group }: Pick<ApiResource, 'singular' | 'group'>): string {
  return group === '' || group === 'gantry.dev' ? singular : `${singular}.${group}`;
}

/** Formats an object's name as `kubectl -o name` does, such as `job.gantry.dev/web`. */
export function fullName({ singular, group }: Pick<ApiResource, 'singular' | 'group'>, name: string): string {
  return `${singular}${group === '' ? '' : `.${group}`}/${name}`;
}
