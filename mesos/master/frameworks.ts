/**
 * Manages Framework objects. Creates one when a scheduler first subscribes, keeps its connection status
 * current, and deletes it, along with its tasks, if no scheduler reconnects within the failover timeout.
 */
import { Framework } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError, hasReason, undefinedIf } from '../../api/meta/api-error.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { FrameworkInfo } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import type { RoleAccess } from '../http/acls.ts';
import { frameworkName } from '../object-names.ts';
import type { ClusterCache } from './cluster-cache.ts';
import { frameworkProblem, frameworkSpec } from './framework-draft.ts';

export interface FrameworksOptions {
  cluster: ClusterCache;
  client: Client;
  clock: Clock;
  namespace: string;
  isListening: (framework: string) => boolean;
  /** Decides which roles a principal may use. If unset, all roles are allowed. */
  mayUseRole?: RoleAccess;
}

/**
 * The minimum time that a new master waits before it deletes a disconnected framework. This applies even if
 * the framework's failover timeout is shorter. The delay is needed because a framework's scheduler can take
 * five heartbeat intervals to notice that the previous master has stopped.
 */
const graceMs = 75_000;

export class Frameworks {
  readonly #options: FrameworksOptions;
  readonly #startedMs: number;
  /**
   * When each framework's scheduler disconnected, keyed by framework UID. `since` is the timestamp in the
   * Framework's status. `monotonicMs` is the same time on the monotonic clock.
   */
  readonly #absences = new Map<string, { since: string; monotonicMs: number }>();

  constructor(options: FrameworksOptions) {
    this.#options = options;
    this.#startedMs = options.clock.monotonicMs();
  }

  /**
   * Creates the Framework object for a Mesos scheduler that is subscribing. If `info` has a framework ID,
   * updates the existing object instead. On failure, throws an ApiError whose message is meant for the
   * scheduler.
   */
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
      throw new ApiError(
        'Forbidden',
        'Framework is not authorized to use a framework ID that another principal registered',
      );
    return this.#options.client.patch(Framework, known.metadata, {
      type: 'merge',
      body: { metadata: { uid: known.metadata.uid }, spec: { ...absent, ...spec } },
    });
  }

  async remove(framework: Framework): Promise<void> {
    await this.#options.client
      .delete(Framework, framework.metadata, {
        propagationPolicy: 'Background',
        preconditions: { uid: framework.metadata.uid },
      })
      .catch(undefinedIf('NotFound', 'Conflict'));
  }

  /** Updates the status of every framework, and deletes those whose failover timeout has expired. */
  async keep(): Promise<void> {
    const { cluster } = this.#options;
    for (const uid of this.#absences.keys()) if (!cluster.framework(uid)) this.#absences.delete(uid);
    for (const framework of cluster.frameworks.cache.list()) {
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

  /**
   * Finds a framework by UID. Falls back to the API server, because a new framework may not be in the cache
   * yet.
   */
  async #find(uid: string): Promise<Framework | undefined> {
    const known = this.#options.cluster.framework(uid);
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

  /**
   * Returns the time at which a framework disconnected, converted from wall-clock time to the monotonic
   * clock. The conversion is done only once per disconnection, so that a later clock jump cannot shorten or
   * extend the failover timeout.
   */
  #absentSinceMs(uid: string, since: string): number {
    const { clock } = this.#options;
    const known = this.#absences.get(uid);
    if (known?.since === since) return known.monotonicMs;
    const monotonicMs = clock.monotonicMs() - Math.max(0, clock.now() - Date.parse(since));
    this.#absences.set(uid, { since, monotonicMs });
    return monotonicMs;
  }

  async #writeStatus(framework: Framework): Promise<void> {
    const { cluster, client, clock, isListening } = this.#options;
    const { metadata, status } = framework;
    const connected = isListening(metadata.uid ?? '');
    const tasks = cluster.tasksOf(framework).filter((task) => !isTerminal(task.status.phase)).length;
    const now = timestamp(clock.now());
    const isNew = status.connected !== connected || (!connected && status.disconnectedTime === undefined);
    if (!isNew && status.tasks === tasks) return;
    const times = connected
      ? { registeredTime: status.registeredTime ?? now, reregisteredTime: now, disconnectedTime: null }
      : { disconnectedTime: now };
    const body = { metadata: { uid: metadata.uid }, status: { connected, tasks, ...(isNew ? times : {}) } };
    await client
      .patch(Framework, framework.metadata, { type: 'merge', body }, { subresource: 'status' })
      .catch(undefinedIf('NotFound', 'Conflict'));
  }
}

/**
 * Null values for the optional Framework fields, for use in a merge patch. If a framework's scheduler omits a
 * field that it sent earlier, the null value removes that field from the Framework object.
 */
const absent = { user: null, principal: null, hostname: null, webUrl: null };
