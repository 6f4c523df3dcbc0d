/**
 * A sequence of operations on the workloads of one namespace, which runs against either set of controllers.
 */
import { names } from '../../../api/kinds/names.ts';
import { type Resource, resource } from '../../../api/kinds/resources.ts';
import { asApiError } from '../../../api/meta/api-error.ts';
import { type Condition, isConditionTrue } from '../../../api/meta/conditions.ts';
import type { AnyObject, KubeObject } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { eventually } from '../../kit/eventually.ts';

export interface Scenario {
  name: string;
  run: (stage: Stage) => Promise<unknown>;
  /** Describes an intentional difference from Kubernetes. If set, the final states are not compared. */
  differs?: string;
}

type KindName = keyof typeof names;

/** Returns a pod template. `image` selects the simulated behaviour (see agents.ts). */
export const template = (image: string) => ({
  metadata: { labels: { app: 'web' } },
  spec: { containers: [{ name: 'main', image }] },
});

export class Stage {
  readonly #client: Client;
  readonly #namespace: string;

  constructor(client: Client, namespace: string) {
    this.#client = client;
    this.#namespace = namespace;
  }

  create(kind: KindName, name: string, body: object): Promise<KubeObject> {
    const draft = {
      ...body,
      metadata: { namespace: this.#namespace, name, ...(body as Partial<KubeObject>).metadata },
    };
    return this.#client.create(this.#kind(kind), draft);
  }

  patch(kind: KindName, name: string, body: Record<string, unknown>): Promise<KubeObject> {
    return this.#client.patch(this.#kind(kind), this.#key(name), { type: 'merge', body });
  }

  patchStatus(kind: KindName, name: string, status: object): Promise<KubeObject> {
    const patch = { type: 'merge', body: { status } } as const;
    return this.#client.patch(this.#kind(kind), this.#key(name), patch, { subresource: 'status' });
  }

  /** Evicts a pod as `kubectl drain` does. Returns the error's reason if the eviction is rejected. */
  async evict(pod: AnyObject): Promise<string | undefined> {
    const { namespace, name } = pod.metadata;
    const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { namespace, name } };
    try {
      await this.#client.raw(`/api/v1/namespaces/${namespace}/pods/${name}/eviction`, {
        method: 'POST',
        body,
      });
      return undefined;
    } catch (error) {
      return asApiError(error).reason;
    }
  }

  delete(
    kind: KindName,
    name: string,
    propagationPolicy?: 'Orphan' | 'Foreground' | 'Background',
  ): Promise<unknown> {
    return this.#client.delete(
      this.#kind(kind),
      this.#key(name),
      propagationPolicy ? { propagationPolicy } : {},
    );
  }

  /** Waits until the object's status reflects its current generation and has the given field values. */
  async until(kind: KindName, name: string, fields: Record<string, unknown>): Promise<AnyObject> {
    return eventually(`${kind} ${name} has ${JSON.stringify(fields)}`, async () => {
      const object = (await this.#client.get(this.#kind(kind), this.#key(name))) as AnyObject;
      const status = object.status as Record<string, unknown>;
      const { generation } = object.metadata;
      // Jobs have no observedGeneration.
      const isSeen = (status['observedGeneration'] ?? generation) === generation;
      return isSeen && Object.entries(fields).every(([key, value]) => (status[key] ?? 0) === value) && object;
    });
  }

  untilCondition(kind: KindName, name: string, type: string): Promise<unknown> {
    return eventually(`${kind} ${name} is ${type}`, async () => {
      const { status } = (await this.#client.get(this.#kind(kind), this.#key(name))) as AnyObject;
      return isConditionTrue((status as { conditions?: Condition[] }).conditions, type);
    });
  }

  /** Waits until `count` objects of the kind exist, not counting terminating ones. */
  untilThereAre(count: number, kind: KindName): Promise<unknown> {
    return eventually(`there are ${count} of ${kind}`, async () => {
      const there = (await this.all(kind)).filter(({ metadata }) => !metadata.deletionTimestamp);
      return there.length === count;
    });
  }

  /** Waits until the namespace has an event with the given reason. */
  untilEvent(reason: string): Promise<unknown> {
    return eventually(`an event with reason ${reason}`, async () =>
      (await this.all('Event')).some((event) => event['reason'] === reason),
    );
  }

  untilGone(kind: KindName, name: string): Promise<unknown> {
    return eventually(`${kind} ${name} is gone`, async () =>
      (await this.all(kind)).every(({ metadata }) => metadata.name !== name),
    );
  }

  pods(): Promise<AnyObject[]> {
    return this.all('Pod');
  }

  async all(kind: KindName): Promise<AnyObject[]> {
    return (await this.#client.list(this.#kind(kind), { namespace: this.#namespace })).items as AnyObject[];
  }

  #key(name: string): { namespace: string; name: string } {
    return { namespace: this.#namespace, name };
  }

  #kind(kind: KindName): Resource<KubeObject> {
    return resource<KubeObject>(names[kind]);
  }
}
