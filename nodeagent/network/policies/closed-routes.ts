/**
 * Drops the connections from the tasks of isolated previews to the addresses that a controller has closed to them
 * (controllers/applications/previews/network.ts). The rules have an nftables table of their own, so no NetworkPolicy
 * can allow what they drop.
 *
 * Invariant: a node that cannot install the rules logs that, and still starts its tasks.
 */
import type { EndpointSlice } from '../../../api/kinds/resources.ts';
import { familyOf } from '../../../lib/ip-address.ts';
import type { Logger } from '../../../lib/logger.ts';
import { tryStartCommand } from '../../start-command.ts';
import { type FamilySyntax, syntaxByFamily } from '../ip-family.ts';
import { LoadedRules } from '../ruleset-changes.ts';
import type { LocalTask } from './decide-table.ts';

const table = ['inet', 'gantry-previews'];

type SlicesClosedTo = (namespace: string) => readonly EndpointSlice[];

export class ClosedRoutes {
  readonly #slicesClosedTo: SlicesClosedTo;
  readonly #logger: Logger;
  /** The text of the last attempt to install the table, which is empty for no table. */
  #attempted: string | undefined;
  #hasFailed = false;
  readonly #rules = new LoadedRules();

  constructor(slicesClosedTo: SlicesClosedTo, logger: Logger) {
    this.#slicesClosedTo = slicesClosedTo;
    this.#logger = logger;
  }

  async sync(tasks: readonly LocalTask[]): Promise<void> {
    const text = closedRoutesTable(tasks, this.#slicesClosedTo);
    if (text === this.#attempted) return;
    this.#attempted = text;
    const writing = text === '' ? removeClosedRoutes() : this.#rules.load(text);
    try {
      await writing;
      this.#hasFailed = false;
    } catch (err) {
      if (!this.#hasFailed)
        this.#logger.warn(
          { err },
          'cannot isolate previews; their tasks on this node can connect to production',
        );
      this.#hasFailed = true;
    }
  }

  /** Makes the next sync install the table again if another program may have changed it, or the last attempt failed. */
  doubt(): void {
    if (this.#attempted) this.#attempted = undefined;
  }

  /** Returns whether the rules would drop a connection that the agent proxies for a task of the namespace. */
  isClosed(namespace: string, { address, port }: { address: string; port: number }): boolean {
    return this.#slicesClosedTo(namespace).some(
      ({ ports, endpoints }) =>
        (ports.length === 0 || ports.some((each) => each.port === port)) &&
        endpoints.some(({ addresses }) => addresses.includes(address)),
    );
  }
}

/** Removes the table. Idempotent. */
export async function removeClosedRoutes(): Promise<void> {
  await tryStartCommand('nft', ['delete', 'table', ...table]);
}

/** Renders the table for `nft -f -`, or an empty string if no task needs it. */
export function closedRoutesTable(tasks: readonly LocalTask[], slicesClosedTo: SlicesClosedTo): string {
  const rules = [...Map.groupBy(tasks, ({ task }) => task.metadata.namespace ?? '')].flatMap(
    ([namespace, local]) => {
      const slices = slicesClosedTo(namespace);
      const sources = local.map(({ address }) => address);
      return slices.length === 0
        ? []
        : Object.values(syntaxByFamily).flatMap((syntax) => dropRules(sources, slices, syntax));
    },
  );
  if (rules.length === 0) return '';
  const name = table.join(' ');
  return [
    `add table ${name}`,
    `delete table ${name}`,
    `add table ${name}`,
    `add chain ${name} closed`,
    // Production may still connect to its previews.
    ...['ct direction reply accept', ...rules].map((rule) => `add rule ${name} closed ${rule}`),
    // A connection to a task on this node's own network passes the input hook.
    ...['forward', 'input'].flatMap((hook) => [
      `add chain ${name} ${hook} { type filter hook ${hook} priority filter; policy accept; }`,
      `add rule ${name} ${hook} jump closed`,
    ]),
    '',
  ].join('\n');
}

function dropRules(
  sources: readonly string[],
  slices: readonly EndpointSlice[],
  { family, nft }: FamilySyntax,
): string[] {
  // This also leaves out any text that is no address, which nft would parse as rule syntax.
  const ofFamily = (addresses: readonly string[]): string[] =>
    addresses.filter((each) => familyOf(each) === family);
  const [whole, withPorts] = [new Set<string>(), new Set<string>()];
  for (const { ports, endpoints } of slices)
    for (const address of ofFamily(endpoints.flatMap(({ addresses }) => addresses))) {
      // An address that a task of the preview has just taken over is no longer production's.
      if (sources.includes(address)) continue;
      if (ports.length === 0) whole.add(address);
      for (const { port } of ports) if (port) withPorts.add(`${address} . ${port}`);
    }
  const own = new Set(ofFamily(sources));
  if (own.size === 0) return [];
  const set = (elements: ReadonlySet<string>): string => `{ ${[...elements].sort().join(', ')} }`;
  const from = `${nft} saddr ${set(own)}`;
  return [
    ...(whole.size > 0 ? [`${from} ${nft} daddr ${set(whole)} drop`] : []),
    ...(withPorts.size > 0
      ? [`${from} meta l4proto { tcp, udp, sctp } ${nft} daddr . th dport ${set(withPorts)} drop`]
      : []),
  ];
}
