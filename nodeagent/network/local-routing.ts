/**
 * Makes the kernel route the traffic between two tasks of this node, which would otherwise only cross their bridge.
 * Network policies then apply to it. Replies from a Service's endpoint also pass connection tracking, so that a
 * client on the same node need not be masqueraded (service-table.ts).
 */
import { networkInterfaces } from 'node:os';
import { tryOrUndefined } from '../../lib/errors.ts';
import { isRootless } from '../rootless.ts';
import { runStartCommand, tryStartCommand } from '../start-command.ts';
import type { CniResult } from './cni.ts';
import { familySyntax, ofFamily } from './ip-family.ts';
import { LoadedRules } from './ruleset-changes.ts';
import { routedMark, taskBridge } from './service-table.ts';

/** Earlier versions installed the table only for network policies. It keeps their name, so that it replaces theirs. */
const table = ['bridge', 'gantry-policies'];

export const findingNeighbours = 'icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert }';

export class LocalRouting {
  /** The text of the table that was last installed. */
  #installed = '';
  readonly #rules = new LoadedRules();

  /** Installs the table, unless it is current or the bridge does not exist yet. Throws if `nft` fails. */
  async sync(taskRanges: readonly string[]): Promise<void> {
    if (taskRanges.length === 0) return;
    const mac = await macOf(taskBridge);
    const text = mac && bridgeTable(mac, taskRanges);
    if (!text || text === this.#installed) return;
    await this.#rules.load(text);
    this.#installed = text;
  }

  /** Makes the next sync install the table again if another program may have changed it. */
  doubt(): void {
    this.#installed = '';
  }
}

/**
 * Makes a task send the traffic for its neighbours to the node. Recent kernels forbid rules that rewrite packets in a
 * user namespace, so the table of a rootless node only drops the packets of a task that bypasses these routes.
 */
export async function routeThroughNode(
  namespace: string,
  { ips = [] }: CniResult,
  taskRanges: readonly string[],
): Promise<void> {
  const routes = ips.flatMap(({ gateway = '' }) =>
    ofFamily(taskRanges, familySyntax(gateway).family).map(
      // The metrics are those of the kernel's own routes to the range.
      (range) =>
        `route replace ${gateway} dev eth0\nroute replace ${range} via ${gateway} metric ${range.includes(':') ? 256 : 0}\n`,
    ),
  );
  await runStartCommand('nsenter', [`--net=${namespace}`, 'ip', '-batch', '-'], { input: routes.join('') });
}

/** Removes the table. Idempotent. */
export async function removeLocalRouting(): Promise<void> {
  await tryStartCommand('nft', ['delete', 'table', ...table]);
}

/** Renders the table, which addresses each packet between two tasks to the bridge's own MAC address. */
function bridgeTable(mac: string, taskRanges: readonly string[]): string {
  const name = table.join(' ');
  const direct = isRootless ? 'drop' : `ether daddr set ${mac} meta pkttype set host`;
  return [
    `add table ${name}`,
    `delete table ${name}`,
    `add table ${name}`,
    `add chain ${name} prerouting { type filter hook prerouting priority -300; policy accept; }`,
    `add rule ${name} prerouting ether daddr ${mac} meta mark set meta mark or ${routedMark}`,
    // The kernel would advise tasks to reach each other directly, which programs such as ping print.
    `add chain ${name} output { type filter hook output priority -300; policy accept; }`,
    ...taskRanges.flatMap((range) => {
      const { nft, family } = familySyntax(range);
      return [
        // Neighbor discovery stops working if its packets are routed.
        ...(family === 6 ? [`add rule ${name} prerouting ${findingNeighbours} accept`] : []),
        `add rule ${name} prerouting meta pkttype other ${nft} saddr ${range} ${nft} daddr ${range} ${direct}`,
        `add rule ${name} output ${nft} daddr ${range} ${family === 6 ? 'icmpv6 type nd-redirect' : 'icmp type redirect'} drop`,
      ];
    }),
    '',
  ].join('\n');
}

/** Returns an interface's MAC address, or undefined if the interface does not exist. */
async function macOf(link: string): Promise<string | undefined> {
  // Node.js lists only the interfaces that have a carrier and an address, as the bridge does while it has a task.
  const mac = tryOrUndefined(networkInterfaces)?.[link]?.[0]?.mac;
  if (mac !== undefined) return mac;
  const { stdout } = await tryStartCommand('ip', ['-json', 'link', 'show', link]);
  return tryOrUndefined(() => (JSON.parse(stdout) as { address?: string }[])[0]?.address);
}
