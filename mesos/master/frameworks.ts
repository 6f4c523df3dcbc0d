/**
 * The objects of frameworks: made when a scheduler first subscribes, kept in step with who listens, and deleted when
 * nobody has spoken for one within its failover timeout. Its tasks end with it.
 */
import { Framework } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { FrameworkInfo } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import type { RoleAccess } from '../http/acls.ts';
import { frameworkName } from '../object-names.ts';
import type { Cell } from './cell.ts';
import { frameworkProblem, frameworkSpec } from './framework-draft.ts';

export interface FrameworksOptions {
  cell: Cell;
  client: Client;
  clock: Clock;
  namespace: string;
  isListening: (framework: string) => boolean;
  /** Default: everybody may use any. */
  mayUseRole?: RoleAccess;
}

/**
 * For how long a new master deletes none: so long may a scheduler take to notice that the one before is gone (five
 * heartbeats), whatever its failover timeout is.
 */
const graceMs = 75_000;

export class Frameworks {
  readonly #options: FrameworksOptions;
  readonly #startedMs: number;
  /** By uid, of those that nobody speaks for: since when, as their status says it and on the clock that never jumps. */
  readonly #absences = new Map<string, { since: string; monotonicMs: number }>();

  constructor(options: FrameworksOptions) {
    this.#options = options;
    this.#startedMs = options.clock.monotonicMs();
  }

  /** The object of who subscribes: a new one, or with an id the one there is. Throws ApiError with words for its scheduler. */
  async register(info: FrameworkInfo, principal: string | undefined): Promise<Framework> {
    const problem = frameworkProblem(info);
    if (problem !== undefined) throw new ApiError('BadRequest', problem);
    const spec = frameworkSpec(info, principal);
    const { mayUseRole = () => true } = this.#options;
    const refused = spec.roles.filter((role) => !mayUseRole(spec.principal, role));
    if (refused.length > 0)
      throw new ApiError('Forbidden', `Not authorized to use roles '${refused.join("', '")}'`);
    if (!info.id?.value) return this.#create(info.name, spec);
    const known = await this.#find(info.id.value);
    if (!known || known.metadata.deletionTimestamp !== undefined)
      throw new ApiError('Gone', 'Framework has been removed');
    if (principal !== undefined && known.spec.principal !== principal)
      throw new ApiError('Forbidden', `Framework is not authorized to use the id of another principal`);
    return this.#options.client.patch(Framework, known.metadata, {
      type: 'merge',
      body: { metadata: { uid: known.metadata.uid }, spec: { ...absent, ...spec } },
    });
  }

  async remove(framework: Framework): Promise<void> {
    try {
      await this.#options.client.delete(Framework, framework.metadata, {
        propagationPolicy: 'Background',
        preconditions: { uid: framework.metadata.uid },
      });
    } catch (error) {
      if (!hasReason(error, 'NotFound', 'Conflict')) throw error;
    }
  }

  /** Brings all in step with who listens now. */
  async keep(): Promise<void> {
    const { cell } = this.#options;
    for (const uid of this.#absences.keys()) if (!cell.framework(uid)) this.#absences.delete(uid);
    for (const framework of cell.frameworks.cache.list()) {
      if (framework.metadata.deletionTimestamp !== undefined) continue;
      if (this.#isOver(framework)) await this.remove(framework);
      else await this.#writeStatus(framework);
    }
  }

  async #create(name: string, spec: Framework['spec']): Promise<Framework> {
    const { client, namespace } = this.#options;
    const called = frameworkName(name);
    try {
      return await client.create(Framework, { metadata: { name: called, namespace }, spec });
    } catch (error) {
      if (!hasReason(error, 'AlreadyExists')) throw error;
      const generateName = `${called.slice(0, 24).replace(/-+$/, '')}-`;
      return client.create(Framework, { metadata: { generateName, namespace }, spec });
    }
  }

  /** One that was made a moment ago may not have been seen yet. */
  async #find(uid: string): Promise<Framework | undefined> {
    const known = this.#options.cell.framework(uid);
    if (known) return known;
    const { items } = await this.#options.client.list(Framework, { namespace: this.#options.namespace });
    return items.find(({ metadata }) => metadata.uid === uid);
  }

  #isOver({ metadata, spec, status }: Framework): boolean {
    const { clock, isListening } = this.#options;
    if (status.connected || status.disconnectedTime === undefined || isListening(metadata.uid ?? ''))
      return false;
    const sinceMs = this.#absentSinceMs(metadata.uid ?? '', status.disconnectedTime);
    const endMs = Math.max(sinceMs + spec.failoverTimeoutSeconds * 1000, this.#startedMs + graceMs);
    return clock.monotonicMs() >= endMs;
  }

  /** The clock on the wall is asked once: no jump of it ends tasks, or keeps them. */
  #absentSinceMs(uid: string, since: string): number {
    const { clock } = this.#options;
    const known = this.#absences.get(uid);
    if (known?.since === since) return known.monotonicMs;
    const monotonicMs = clock.monotonicMs() - Math.max(0, clock.now() - Date.parse(since));
    this.#absences.set(uid, { since, monotonicMs });
    return monotonicMs;
  }

  async #writeStatus(framework: Framework): Promise<void> {
    const { cell, client, clock, isListening } = this.#options;
    const { metadata, status } = framework;
    const connected = isListening(metadata.uid ?? '');
    const tasks = cell.tasksOf(framework).filter((task) => !isTerminal(task.status.phase)).length;
    const now = timestamp(clock.now());
    const isNew = status.connected !== connected || (!connected && status.disconnectedTime === undefined);
    if (!isNew && status.tasks === tasks) return;
    const times = connected
      ? { registeredTime: status.registeredTime ?? now, reregisteredTime: now, disconnectedTime: null }
      : { disconnectedTime: now };
    const body = { metadata: { uid: metadata.uid }, status: { connected, tasks, ...(isNew ? times : {}) } };
    try {
      await client.patch(Framework, framework.metadata, { type: 'merge', body }, { subresource: 'status' });
    } catch (error) {
      if (!hasReason(error, 'NotFound', 'Conflict')) throw error;
    }
  }
}

/** What a merge takes away unless it is said again. */
const absent = { user: null, principal: null, hostname: null, webUrl: null };
