/**
 * Keeps the machine's firewall open for the traffic of tasks and Services (design 0061). The agent maintains
 * its own chains in iptables, and restores them after the firewall is reloaded. It does not edit a firewall
 * that is written directly in nftables, and reports it instead. The rules stay in place when the agent exits.
 */

import { isDeepStrictEqual } from 'node:util';
import type { NewCondition } from '../../../api/meta/conditions.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { Family } from '../../../lib/ip-address.ts';
import { Loop } from '../../../lib/loop.ts';
import { readIfExists } from '../../cgroup/cgroup-files.ts';
import type { PartOptions } from '../../part-options.ts';
import { runStartCommand, tryStartCommand } from '../../start-command.ts';
import { syntaxByFamily } from '../ip-family.ts';
import { rulesetGeneration } from '../ruleset-changes.ts';
import { taskBridge } from '../service-table.ts';
import { type OpenPorts, ruleChanges, ruleRemoval } from './iptables-rules.ts';
import {
  droppingTables,
  gantryTables,
  isIptablesChain,
  meansNoRules,
  type NftChain,
  parseChains,
} from './nft-chains.ts';

export interface HostFirewallOptions extends PartOptions {
  families: readonly Family[];
  ports: () => OpenPorts;
  /** Called when one of Gantry's nftables tables has disappeared, as it does with `nft flush ruleset`. */
  onFlush?: () => void;
}

/** How often the agent restores its rules. A reload of the firewall blocks traffic for at most this long. */
const intervalMs = 10_000;

export class HostFirewall {
  readonly #options: HostFirewallOptions;
  readonly #loop: Loop;
  #problems: readonly string[] = [];
  #ports: OpenPorts | undefined;
  #tables: readonly string[] = [];
  /** Whether the plain `iptables` command is iptables-legacy. */
  #isLegacy: boolean | undefined;
  /** The generation of the nftables ruleset before the last sync, if that sync succeeded. */
  #generation: number | undefined;

  constructor(options: HostFirewallOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.#loop = new Loop({
      name: 'host-firewall',
      step: () => this.#syncChanges(),
      intervalMs,
      clock,
      logger,
    });
  }

  start(): void {
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /** Triggers a sync if the ports have changed since the last one. */
  followPorts(): void {
    if (!isDeepStrictEqual(this.#ports, this.#options.ports())) this.#loop.wake();
  }

  get condition(): NewCondition {
    const type = 'FirewallAllowsTraffic';
    const message = 'the agent found no firewall that blocks the traffic of tasks and Services';
    return this.#problems.length === 0
      ? { type, status: 'True', reason: 'TrafficAllowed', message }
      : { type, status: 'False', reason: 'TrafficBlocked', message: this.#problems.join('; ') };
  }

  /** Skips the sync, which runs several programs, while its inputs are unchanged. iptables-legacy has no generation. */
  async #syncChanges(): Promise<void> {
    const { families, ports } = this.#options;
    const generation = await rulesetGeneration();
    const isLegacy = this.#isLegacy || families.some(hasLegacyFilter);
    const isSame = generation !== undefined && generation === this.#generation;
    if (isSame && !isLegacy && isDeepStrictEqual(this.#ports, ports())) return;
    this.#generation = undefined;
    await this.sync();
    if (this.#problems.length === 0) this.#generation = generation;
  }

  /** Installs the rules that are missing, and updates `condition`. */
  async sync(): Promise<void> {
    const { families, ports, onFlush } = this.#options;
    const wanted = ports();
    this.#ports = wanted;
    const chains = await listChains();
    const tables = gantryTables(chains);
    if (this.#tables.some((table) => !tables.includes(table))) onFlush?.();
    this.#tables = tables;
    this.#isLegacy ??= await isLegacyDefault();
    const problems: string[] = [];
    for (const family of families)
      for (const command of commandsInUse(family, chains, this.#isLegacy))
        await edit(command, (listing) => ruleChanges(listing, wanted)).catch((error: unknown) =>
          problems.push(
            `the agent cannot add its rules with ${command}, so that firewall may block DNS, node ports and the traffic of tasks: ${messageOf(error)}`,
          ),
        );
    for (const table of await tablesThatMayBlock(taskBridge, chains))
      problems.push(
        `the nftables table "${table}" drops packets by default and has no rule for the interface ${taskBridge}, so it may block DNS, node ports and the traffic of tasks; add rules that accept them`,
      );
    this.#problems = problems;
  }
}

/** Removes Gantry's rules from iptables. Idempotent. */
export function removeFirewallRules(): Promise<void> {
  return editIptables(ruleRemoval);
}

/** Edits each `filter` table in use. `changesFor` turns the output of `iptables -S` into input for iptables-restore. */
export async function editIptables(changesFor: (listing: string) => string | undefined): Promise<void> {
  const [chains, isLegacy] = [await listChains(), await isLegacyDefault()];
  for (const { family } of Object.values(syntaxByFamily))
    for (const command of commandsInUse(family, chains, isLegacy)) await edit(command, changesFor);
}

async function listChains(): Promise<NftChain[]> {
  const { exitCode, stdout } = await tryStartCommand('nft', ['-json', 'list', 'chains']);
  return exitCode === 0 ? parseChains(stdout) : [];
}

async function isLegacyDefault(): Promise<boolean> {
  return !(await tryStartCommand('iptables', ['--version'])).stdout.includes('nf_tables');
}

/**
 * Returns the iptables commands whose rules apply on this machine. iptables-nft and iptables-legacy have
 * separate rules, and the kernel applies both. The variant that is not the default counts only if it has a
 * `filter` table, because listing the legacy table creates it.
 */
function commandsInUse(family: Family, chains: readonly NftChain[], isLegacy: boolean): string[] {
  const { iptables, nft } = syntaxByFamily[family];
  const hasOther = isLegacy
    ? chains.some((chain) => chain.family === nft && isIptablesChain(chain))
    : hasLegacyFilter(family);
  return hasOther ? [iptables, `${iptables}-${isLegacy ? 'nft' : 'legacy'}`] : [iptables];
}

function hasLegacyFilter(family: Family): boolean {
  return readIfExists(`/proc/self/net/${syntaxByFamily[family].nft}_tables_names`)
    .split('\n')
    .includes('filter');
}

async function edit(command: string, changesFor: (listing: string) => string | undefined): Promise<void> {
  const { exitCode, stdout, stderr } = await tryStartCommand(command, ['--wait', '-S']);
  if (exitCode !== 0 && meansNoRules(stderr)) return;
  if (exitCode !== 0) throw new Error(stderr.trim());
  const input = changesFor(stdout);
  if (input !== undefined) await runStartCommand(`${command}-restore`, ['--wait', '--noflush'], { input });
}

/**
 * Returns the nftables tables that drop packets by default and do not name the interface. Gantry cannot evaluate
 * rules, so it assumes that a table which names the interface allows its traffic.
 */
export async function tablesThatMayBlock(device: string, chains?: readonly NftChain[]): Promise<string[]> {
  const tables: string[] = [];
  for (const table of droppingTables(chains ?? (await listChains()))) {
    const { stdout } = await tryStartCommand('nft', ['--terse', 'list', 'table', ...table.split(' ')]);
    if (!stdout.includes(device)) tables.push(table);
  }
  return tables;
}
