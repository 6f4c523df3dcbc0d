/**
 * The connections to all member clusters. The MemberCluster controller opens and checks them, and the other fleet
 * controllers share them:
 *
 *   withSources(controller(Job).reconcile(…), pool.watches(Job, (copy) => [keyOf(copy)]));
 *   await pool.ready('eu-1')?.client.create(…);
 *
 * Invariant: no controller waits for a member's caches, and `ready` returns no member whose last check failed.
 */
import type { MemberCredentials } from '../../../api/kinds/fleet/member-kubeconfig.ts';
import { defaultNamespace } from '../../../api/kinds/names.ts';
import type { Resource } from '../../../api/kinds/resources.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import type { Caches, ControllerDefinition, KeyMapping, Source } from '../../../client/controller.ts';
import { connect } from '../../../client/http-client.ts';
import { Member, type MemberOptions } from './member.ts';

export type MemberClient = Client & { close?(): void };
export type ConnectMember = (credentials: MemberCredentials) => MemberClient;

const connectOverTls: ConnectMember = (credentials) =>
  // Every watch holds a connection, and there are several watches for each namespace.
  connect(
    { ...credentials, namespace: defaultNamespace },
    { userAgent: 'gantry-hub', deadlineMs: 10_000, maxConnections: 2048 },
  );

interface Connection {
  member: Member;
  client: MemberClient;
  /** Identifies the credentials and namespaces with which the connection was opened. */
  settings: string;
  isReady: boolean;
}

export class MemberPool {
  readonly connect: ConnectMember;
  readonly #connections = new Map<string, Connection>();
  readonly #onOpen: ((member: Member) => void)[] = [];
  readonly #onReadiness: ((name: string) => void)[] = [];
  readonly #onCapacity: (() => void)[] = [];

  constructor(connectMember: ConnectMember = connectOverTls) {
    this.connect = connectMember;
  }

  /**
   * Returns the member if it can be used now. After a restart of the hub, this briefly returns undefined for every
   * member, so use the MemberCluster's Ready condition to decide that a member is down.
   */
  ready(name: string): Member | undefined {
    const connection = this.#connections.get(name);
    return connection?.isReady ? connection.member : undefined;
  }

  /** Returns whether the member is ready, or is still filling its caches. */
  isConnected(name: string): boolean {
    return this.#connections.has(name);
  }

  /** Triggers a controller when an object that has `Member.labels` changes in any member. */
  watches<T extends KubeObject>(
    resource: Resource<T>,
    map: (object: T, caches: Caches, member: Member) => ReturnType<KeyMapping<T>>,
  ): Source {
    return (_informers, caches, enqueue) =>
      this.#onOpen.push((member) =>
        member.watch(resource, (object) => {
          for (const key of map(object as T, caches, member)) enqueue(key);
        }),
      );
  }

  /** Triggers a controller when the result of `ready` changes for a member. */
  watchesReadiness(map: (name: string, caches: Caches) => Iterable<string>): Source {
    return (_informers, caches, enqueue) =>
      this.#onReadiness.push((name) => {
        for (const key of map(name, caches)) enqueue(key);
      });
  }

  /** Triggers a controller when a member may have gained free capacity. */
  watchesCapacity(key: string): Source {
    return (_informers, _caches, enqueue) => this.#onCapacity.push(() => enqueue(key));
  }

  /** Returns the member, ready or not, if its connection was opened with these settings. */
  opened(name: string, settings: string): Member | undefined {
    const connection = this.#connections.get(name);
    return connection?.settings === settings ? connection.member : undefined;
  }

  open(options: MemberOptions, settings: string): Member {
    const member = new Member(options);
    this.#connections.set(member.name, { member, client: options.client, settings, isReady: false });
    member.watchCapacity(() => {
      for (const notify of this.#onCapacity) notify();
    });
    for (const watch of this.#onOpen) watch(member);
    return member;
  }

  setReady(name: string, isReady: boolean): void {
    const connection = this.#connections.get(name);
    if (!connection || connection.isReady === isReady) return;
    connection.isReady = isReady;
    for (const notify of this.#onReadiness) notify(name);
  }

  async close(name: string): Promise<void> {
    const connection = this.#connections.get(name);
    this.setReady(name, false);
    this.#connections.delete(name);
    await connection?.member.stop();
    connection?.client.close?.();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#connections.keys()].map((name) => this.close(name)));
  }
}

export function withSources(definition: ControllerDefinition, ...sources: Source[]): ControllerDefinition {
  return { ...definition, sources: [...definition.sources, ...sources] };
}
