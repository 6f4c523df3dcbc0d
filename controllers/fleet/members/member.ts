/** The hub's connection to one member cluster: a client, caches of the hub's objects there, and its capacity. */
import { hubLabel } from '../../../api/kinds/fleet/member-state.ts';
import { Job, Node, Pod, type Resource, Task } from '../../../api/kinds/resources.ts';
import { type KubeObject, keyOf } from '../../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../../client/client.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { Informer } from '../../../client/informer.ts';
import type { Scope } from '../../../client/reflector.ts';
import { Capacity } from './capacity.ts';

export interface MemberOptions extends Pick<ReconcileContext, 'client' | 'clock' | 'random' | 'logger'> {
  name: string;
  type: 'Gantry' | 'Kubernetes';
  clusterId: string;
  hubId: string;
  namespaces: readonly string[];
}

export class Member {
  readonly name: string;
  readonly type: MemberOptions['type'];
  readonly clusterId: string;
  /** A client with the hub's credentials. Check `servesNamespace` before using it on behalf of an object. */
  readonly client: Client;
  /** The labels that an object needs to appear in the caches. */
  readonly labels: Readonly<Record<string, string>>;
  readonly capacity = new Capacity();
  readonly #options: MemberOptions;
  readonly #informers = new Map<string, Informer<KubeObject>>();

  constructor(options: MemberOptions) {
    this.name = options.name;
    this.type = options.type;
    this.clusterId = options.clusterId;
    this.client = options.client;
    this.labels = { [hubLabel]: options.hubId };
    this.#options = options;
  }

  /** Returns an object of a watched kind. The cache may be stale, so confirm an absence with `client`. */
  cached<T extends KubeObject>(resource: Resource<T>, key: ObjectKey): T | undefined {
    return this.#informers.get(informerKey(resource, key.namespace))?.cache.get(key) as T | undefined;
  }

  /** Watches the hub's objects of a kind in the member's namespaces, if the member has that kind. */
  watch(resource: Resource<KubeObject>, onChange: (object: KubeObject) => void): void {
    if (resource.group === Job.group && this.type !== 'Gantry') return;
    const labelSelector = `${hubLabel}=${this.#options.hubId}`;
    for (const namespace of this.#options.namespaces)
      this.#informer(resource, { namespace, labelSelector }).onChange(({ object }) => onChange(object));
  }

  watchCapacity(onChange: () => void): void {
    this.#informer(Node, {}).onChange((change) => {
      this.capacity.noteNode(change);
      onChange();
    });
    // The code here reads only fields that Pods and Tasks share. Watch Tasks in a Gantry member, which saves
    // it the conversion to Pods.
    const pods = this.type === 'Gantry' ? Task : (Pod as unknown as Resource<Task>);
    const counted = new Map<string, Task>();
    this.#informer(pods, { fieldSelector: 'status.phase!=Succeeded,status.phase!=Failed' }).onChange(
      ({ type, object }) => {
        // A deletion carries the pod's final state, which may differ from the one that was counted.
        const before = counted.get(keyOf(object));
        if (before) this.capacity.countPod(before, -1);
        if (type === 'deleted') {
          counted.delete(keyOf(object));
          onChange();
        } else {
          counted.set(keyOf(object), object);
          this.capacity.countPod(object, 1);
        }
      },
    );
  }

  /** Returns whether all caches have synced. Throws the error that keeps a cache from syncing, such as Forbidden. */
  async checkSynced(): Promise<boolean> {
    const [key, informer] = [...this.#informers].find(([, { hasSynced }]) => !hasSynced) ?? [];
    if (informer) await this.client.list(informer.resource, { namespace: key?.split('/')[0], limit: 1 });
    return !informer;
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#informers.values()].map((informer) => informer.stop()));
  }

  #informer<T extends KubeObject>(resource: Resource<T>, scope: Scope): Informer<T> {
    const key = informerKey(resource, scope.namespace);
    const { client, clock, random, logger } = this.#options;
    if (!this.#informers.has(key))
      this.#informers.set(
        key,
        new Informer<KubeObject>({ client, clock, random, logger, resource, scope }).start(),
      );
    return this.#informers.get(key) as unknown as Informer<T>;
  }
}

function informerKey({ apiVersion, plural }: Resource<KubeObject>, namespace = ''): string {
  return `${namespace}/${apiVersion}/${plural}`;
}
