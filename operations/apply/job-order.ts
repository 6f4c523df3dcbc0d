/**
 * Applies jobs after the jobs that their `spec.after` names. Otherwise a new template could be released because
 * the migration of the previous release is complete. The manifests have not been validated yet.
 */
import { cycleText, notFoundText } from '../../api/kinds/jobs/dependencies.ts';
import { Job } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import { type AnyObject, keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { isJsonObject } from '../../lib/json.ts';
import { succeeds } from '../../lib/succeeds.ts';
import { type DesiredObject, withManifestPosition } from './manifest-objects.ts';
import { isRerunnable } from './rerun.ts';
import { errorAt } from './source-text.ts';

export class JobOrder {
  /**
   * The objects in the order in which to apply them. Jobs linked by `spec.after` and rerunnable jobs come last, so
   * that a migration sees the new ConfigMaps and Secrets. The other objects keep their order.
   */
  readonly objects: readonly DesiredObject[];
  readonly #jobs = new Map<string, DesiredObject[]>();
  readonly #isApplied = new Map<DesiredObject, Promise<boolean>>();

  /** Throws ApiError BadRequest if jobs wait for each other. */
  constructor(wanted: readonly DesiredObject[]) {
    const jobs = wanted.filter(({ object }) => isGantryJob(object));
    for (const job of jobs)
      this.#jobs.set(keyOf(job.object), [...(this.#jobs.get(keyOf(job.object)) ?? []), job]);
    const last = new Set<DesiredObject>();
    const visit = (job: DesiredObject, dependents: readonly string[]): void => {
      if (last.has(job)) return;
      const path = [...dependents, job.object.metadata.name];
      for (const other of this.#dependenciesOf(job)) {
        const { name } = other.object.metadata;
        if (path.includes(name))
          throw errorAt(
            job.manifest.place('spec.after'),
            `jobs wait for each other: ${cycleText(path, name)}; remove one of these dependencies`,
          );
        visit(other, path);
      }
      last.add(job);
    };
    const ordered = new Set(
      jobs
        .filter((job) => awaitedNames(job.object).length > 0 || isRerunnable(job))
        .map(({ object }) => keyOf(object)),
    );
    for (const job of jobs) if (ordered.has(keyOf(job.object))) visit(job, []);
    this.objects = [...wanted.filter((one) => !last.has(one)), ...last];
  }

  /**
   * Calls `apply` once the object's dependencies have been applied, and throws if one of them was refused. Call
   * this in the order of `objects`; the calls may overlap.
   */
  afterDependencies<T>(wanted: DesiredObject, apply: () => Promise<T>): Promise<T> {
    const result = this.#requireDependencies(wanted).then(apply);
    this.#isApplied.set(wanted, succeeds(result));
    return result;
  }

  /** Returns a warning for each dependency that is neither in the manifests nor in the cluster. */
  async missingDependencies(client: Client): Promise<string[]> {
    const warnings: string[] = [];
    const known = new Map<string | undefined, string[] | undefined>();
    for (const { object } of this.objects) {
      const { namespace, name } = object.metadata;
      for (const awaited of awaitedNames(object).filter((one) => !this.#jobs.has(`${namespace}/${one}`))) {
        if (!known.has(namespace)) known.set(namespace, await this.#jobNames(client, namespace));
        const others = known.get(namespace)?.filter((one) => one !== name);
        if (others && !others.includes(awaited))
          warnings.push(`job/${name}: spec.after: ${notFoundText(awaited, others)}`);
      }
    }
    return warnings;
  }

  /** Returns undefined if the user may not list jobs. */
  async #jobNames(client: Client, namespace: string | undefined): Promise<string[] | undefined> {
    const stored = await client.list(Job, { namespace }).catch(undefinedIf('Forbidden'));
    if (!stored) return undefined;
    const written = [...this.#jobs.values()].flat().map(({ object }) => object);
    return [...written, ...stored.items].flatMap(
      ({ metadata }) => (metadata.namespace === namespace && metadata.name) || [],
    );
  }

  async #requireDependencies(wanted: DesiredObject): Promise<void> {
    for (const other of this.#dependenciesOf(wanted)) {
      if (await this.#isApplied.get(other)) continue;
      const message = `not applied, because its dependency job/${other.object.metadata.name} was not applied`;
      throw withManifestPosition(new ApiError('Conflict', message), wanted);
    }
  }

  #dependenciesOf({ object }: DesiredObject): DesiredObject[] {
    return awaitedNames(object).flatMap(
      (name) => this.#jobs.get(`${object.metadata.namespace}/${name}`) ?? [],
    );
  }
}

export function isGantryJob({ apiVersion, kind }: AnyObject): boolean {
  return apiVersion === Job.apiVersion && kind === Job.kind;
}

/** Returns the names in a job's `spec.after`, except for entries that the API server will refuse. */
export function awaitedNames(object: AnyObject): string[] {
  const after = isGantryJob(object) && isJsonObject(object.spec) ? object.spec['after'] : undefined;
  if (!Array.isArray(after)) return [];
  return after.flatMap((entry: unknown) => {
    const name = isJsonObject(entry) ? entry['job'] : undefined;
    return typeof name === 'string' && name !== object.metadata.name ? [name] : [];
  });
}
