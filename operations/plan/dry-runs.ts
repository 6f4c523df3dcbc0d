/**
 * Uses server-side dry runs to apply defaults to objects and validate them, without storing them.
 * An object can refer to a namespace or priority class that the same manifest creates. These do not exist on
 * the server yet. Such references are therefore removed for the dry run and restored afterwards.
 */
import { defaultNamespace } from '../../api/kinds/names.ts';
import { Namespace, PriorityClass, type Resource } from '../../api/kinds/resources.ts';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, Draft } from '../../client/client.ts';
import { type Applied, applyTogether } from '../apply/apply-objects.ts';
import type { DesiredObject } from '../apply/manifest-objects.ts';
import { PendingTemplates } from '../apply/pending-templates.ts';
import type { ClusterSnapshot } from '../cluster-snapshot.ts';

type Json = Record<string, unknown>;

/** Strict validation rejects unknown fields, as `gantry apply` does. */
const parameters = { dryRun: true, fieldValidation: 'Strict' } as const;

export class DryRuns {
  readonly #client: Client;
  readonly #templates: PendingTemplates;
  readonly #namespaces: ReadonlySet<string>;
  /** The PriorityClasses that the manifest would create, as a map from class name to priority value. */
  readonly #classes: ReadonlyMap<string, unknown>;

  constructor(client: Client, wanted: readonly DesiredObject[], live: ClusterSnapshot) {
    const broughtAlong = (resource: Resource<KubeObject>, known: readonly KubeObject[]): AnyObject[] =>
      wanted
        .map(({ object }) => object)
        .filter(
          ({ kind, metadata }) =>
            kind === resource.kind && !known.some((one) => one.metadata.name === metadata.name),
        );
    this.#client = client;
    this.#templates = new PendingTemplates(client);
    this.#namespaces = new Set(broughtAlong(Namespace, live.namespaces).map(({ metadata }) => metadata.name));
    this.#classes = new Map(
      broughtAlong(PriorityClass, live.priorityClasses).map(({ metadata, value }) => [metadata.name, value]),
    );
  }

  /** Returns the result that `gantry apply` would have for the object. */
  async apply(wanted: DesiredObject): Promise<Applied> {
    return this.#templates.dryRun(wanted, (one) => this.#send(one));
  }

  async #send(wanted: DesiredObject): Promise<Applied> {
    const { resource, object } = wanted;
    if (this.#namespaces.has(object.metadata.namespace ?? ''))
      return { verb: 'created', object: (await this.create(resource, object)) as AnyObject };
    const settings = { parameters, clientDryRun: false };
    const [applied] = await applyTogether(
      this.#client,
      [{ ...wanted, object: this.#without(object) }],
      settings,
    );
    this.#restorePriorityClasses(applied!.object, object);
    return applied!;
  }

  async create<T extends KubeObject>(resource: Resource<T>, draft: Draft<T>): Promise<T> {
    const { metadata } = draft;
    const isNowhere = this.#namespaces.has(metadata.namespace ?? '');
    const { name: _name, ...nameless } = metadata;
    const elsewhere = { ...nameless, namespace: defaultNamespace, generateName: 'plan-' };
    const asked = this.#without({ ...draft, metadata: isNowhere ? elsewhere : metadata });
    const stored = await this.#client.create(resource, asked, parameters);
    this.#restorePriorityClasses(stored, draft);
    const own = {
      name: metadata.name ?? stored.metadata.name,
      namespace: metadata.namespace ?? defaultNamespace,
    };
    return isNowhere ? { ...stored, metadata: { ...stored.metadata, ...own } } : stored;
  }

  /**
   * Returns a copy of the object without references to PriorityClasses that the manifest would create. Those
   * classes do not exist yet, so a server-side dry run cannot resolve them.
   */
  #without<T>(object: T): T {
    const isNew = (key: string, value: unknown): boolean =>
      key === 'priorityClassName' && this.#classes.has(value as string);
    return JSON.parse(JSON.stringify(object), (key, value) => (isNew(key, value) ? undefined : value));
  }

  /**
   * Puts `priorityClassName` back into the result of a dry run. The field is removed from the request if it
   * names a PriorityClass that the same manifest creates, because the API server does not know that class
   * yet. For a task or Pod, this method also sets `spec.priority` to the value that the manifest gives the
   * class.
   */
  #restorePriorityClasses(stored: object, asked: object, path = ''): void {
    const target = stored as Json;
    for (const [key, value] of Object.entries(asked)) {
      if (key === 'priorityClassName' && this.#classes.has(value)) {
        target[key] = value;
        if (path === '.spec' && 'containers' in asked) target['priority'] = this.#classes.get(value);
      } else if (isObject(value) && isObject(target[key]))
        this.#restorePriorityClasses(target[key], value, `${path}.${key}`);
    }
  }
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
