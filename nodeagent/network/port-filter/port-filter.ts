/**
 * Closes the agent's ports, and those of tasks on the node's network, to untrusted sources (design 0136). A declared
 * port is closed before its container starts, and any other one when the agent finds the task listening on it. The
 * table stays in place when the agent exits.
 *
 * Invariant: a declared port is closed only after the agent has found it free, so that no task can close a port of the
 * machine's own programs by declaring it.
 */
import { portsFilteredCondition } from '../../../api/kinds/names.ts';
import { publicPortsOf } from '../../../api/kinds/networking/public-ports.ts';
import { portKey } from '../../../api/kinds/services/node-load-balancer.ts';
import { listeningPort } from '../../../api/kinds/tasks/task-request.ts';
import type { NewCondition } from '../../../api/meta/conditions.ts';
import { messageOf } from '../../../lib/errors.ts';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import { Loop } from '../../../lib/loop.ts';
import { someNames } from '../../../lib/name-list.ts';
import { privateNetworks } from '../../../lib/public-address.ts';
import type { PartOptions } from '../../part-options.ts';
import { tryStartCommand } from '../../start-command.ts';
import type { TaskRecord } from '../../task/task-record.ts';
import type { NodeListener, NodeListeners } from '../node-listeners.ts';
import { LoadedRules } from '../ruleset-changes.ts';
import { type ClosedPort, filterTable } from './filter-table.ts';

const tableName = 'gantry-node-ports';

export interface PortFilterOptions extends PartOptions {
  /** The configured CIDRs. */
  networks: readonly string[];
  /** Returns those CIDRs, and the members of the cluster outside them. */
  trusted: () => readonly string[];
  components: () => readonly ClosedPort[];
  tasks: () => readonly TaskRecord[];
  listeners: Pick<NodeListeners, 'all' | 'onChange' | 'refresh'>;
}

/** How often the agent checks whether the rules are still right, for example after a task has ended. */
const intervalMs = 2000;
/** How often it checks that the kernel still has them. */
const restoreMs = 60_000;

export class PortFilter {
  readonly #options: PortFilterOptions;
  readonly #loop: Loop;
  readonly #updates = new InFlightLimit(1);
  readonly #table = new LoadedRules();
  /** The containers that are about to start, as `UID/NAME`. */
  readonly #starting = new Set<string>();
  #loaded: { text: string; atMs: number } | undefined;
  #knowsTasks = false;
  #problem: string | undefined;

  constructor(options: PortFilterOptions) {
    const { clock, logger, listeners } = options;
    this.#options = options;
    const step = (): Promise<void> => this.#sync();
    this.#loop = new Loop({ name: 'port-filter', step, intervalMs, isAligned: true, clock, logger });
    listeners.onChange(() => this.#loop.wake());
  }

  get condition(): NewCondition {
    const type = portsFilteredCondition;
    if (this.#problem === undefined) {
      const { networks } = this.#options;
      const others = networks.filter((each) => !privateNetworks.includes(each));
      const sources = privateNetworks.every((each) => networks.includes(each))
        ? ['private networks', ...others]
        : networks;
      const message = `Gantry's internal ports and those of tasks are open only to the cluster and to ${someNames(sources)}`;
      return { type, status: 'True', reason: 'Filtered', message };
    }
    const message = `the agent cannot install its nftables rules, so its ports and those of tasks may be public: ${this.#problem}`;
    return { type, status: 'False', reason: 'RulesFailed', message };
  }

  /** Closes the agent's own ports. A failure shows in `condition`, and the loop retries. */
  async start(): Promise<void> {
    await this.#sync().catch(() => {});
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /** Call this when the agent has read the records of all its tasks. Until then, their rules stay as they are. */
  async followTasks(): Promise<void> {
    if (this.#knowsTasks) return;
    await this.#options.listeners.refresh();
    this.#knowsTasks = true;
    this.#loop.wake();
  }

  restoreRules(): void {
    this.#loaded = undefined;
    this.#loop.wake();
  }

  /** Closes the free ports that the container declares. Throws if that fails, unless the filter never worked. */
  async protect(record: TaskRecord, container: string): Promise<void> {
    this.#starting.add(`${record.uid}/${container}`);
    await this.followTasks();
    if (this.#loaded || this.#problem === undefined) await this.#sync();
  }

  /** Reopens the container's ports, because another program has taken one of them while the container was down. */
  release(record: TaskRecord, container: string): void {
    this.#starting.delete(`${record.uid}/${container}`);
  }

  #sync(): Promise<void> {
    return this.#updates.run(async () => {
      const { trusted, components, clock } = this.#options;
      const tasks = this.#knowsTasks ? this.#taskPorts() : undefined;
      const text = filterTable(tableName, { trusted: trusted(), components: components(), tasks });
      const atMs = clock.monotonicMs();
      if (text === this.#loaded?.text && atMs - this.#loaded.atMs < restoreMs) return;
      try {
        await this.#table.load(text);
        this.#loaded = { text, atMs };
        this.#problem = undefined;
      } catch (error) {
        this.#problem = messageOf(error);
        throw error;
      }
    });
  }

  #taskPorts(): ClosedPort[] {
    const { tasks, listeners } = this.#options;
    const records = tasks().filter(sharesNodeNetwork);
    const uids = new Set(records.map(({ uid }) => uid));
    for (const key of this.#starting) if (!uids.has(key.split('/')[0]!)) this.#starting.delete(key);
    const found = Map.groupBy(listeners.all, ({ task }) => task);
    return records.flatMap((record) =>
      closedPortsOf(record, { listeners: found.get(record.uid) ?? [], starting: this.#starting }),
    );
  }
}

export const sharesNodeNetwork = ({ task, cleaned }: TaskRecord): boolean =>
  task.spec.hostNetwork !== false && !cleaned;

function closedPortsOf(
  { uid, task, containers }: TaskRecord,
  { listeners, starting }: { listeners: readonly NodeListener[]; starting: ReadonlySet<string> },
): ClosedPort[] {
  const started = containers.filter(
    ({ name, life }) =>
      life.state === 'running' || (life.state !== 'ended' && starting.has(`${uid}/${name}`)),
  );
  const names = new Set(started.map(({ name }) => name));
  const declared = [...task.spec.containers, ...(task.spec.initContainers ?? [])]
    .flatMap(({ name, ports = [] }) => (names.has(name) ? ports : []))
    .map((port) => ({ protocol: port.protocol, port: listeningPort(port, {}), address: port.hostIP }));
  const open = new Set(publicPortsOf(task));
  return [...declared, ...listeners].filter((port) => !open.has(portKey(port)));
}

/** Removes the agent's table. Idempotent. */
export async function removePortFilter(): Promise<void> {
  await tryStartCommand('nft', ['delete', 'table', 'inet', tableName]);
}
