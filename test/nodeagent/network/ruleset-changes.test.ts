// @module-tag ci
/** An idle agent runs no `nft` or `iptables`, but still notices when another program changes the rules. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { NetworkPolicy } from '../../../api/kinds/resources.ts';
import { testCluster } from '../../../cluster/testing/test-cluster.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { HostFirewall } from '../../../nodeagent/network/firewall/host-firewall.ts';
import { NodePolicies, removePolicyTables } from '../../../nodeagent/network/policies/node-policies.ts';
import { LoadedRules, rulesetGeneration } from '../../../nodeagent/network/ruleset-changes.ts';
import { eventually } from '../../kit/eventually.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';
import { needs, ownNetwork, program, root } from '../../kit/prerequisites.ts';

const nft = (command: string): string => `${execFileSync('nft', [command])}`;
const tableOf = (name: string, chain = 'kept'): string =>
  `add table ip ${name}\ndelete table ip ${name}\nadd table ip ${name}\nadd chain ip ${name} ${chain}\n`;

describe('the rules of the agent', needs(root, ownNetwork, program('nft'), program('iptables')), () => {
  afterEach(() => void nft('add table ip one; add table ip two; delete table ip one; delete table ip two'));

  it('are loaded again only if they differ, or another program has changed any rule', async () => {
    const [one, two] = [new LoadedRules(), new LoadedRules()];
    const loads = async (chain?: string): Promise<number> => {
      const before = (await rulesetGeneration())!;
      await Promise.all([one.load(tableOf('one', chain)), two.load(tableOf('two'))]);
      return (await rulesetGeneration())! - before;
    };
    expect([await loads(), await loads(), await loads('other'), await loads()]).toEqual([2, 0, 1, 1]);
    nft('delete chain ip two kept');
    expect([await loads(), await loads()]).toEqual([2, 0]);
    expect(nft('list table ip two')).toContain('chain kept');
    await expect(one.load('nonsense')).rejects.toThrow('syntax error');
    expect(await loads()).toBe(1);
  });

  it('for network policies return within a minute after their table was emptied', async () => {
    const cluster = await testCluster();
    const directory = mkdtempSync(join(tmpdir(), 'gantry-policies-'));
    const clock = new VirtualClock();
    const own = { ...record(task({ spec: { hostNetwork: false } })), address: '10.64.0.5' };
    await cluster.client.create(NetworkPolicy, {
      metadata: { namespace: own.task.metadata.namespace, name: 'deny' },
      spec: { podSelector: {}, policyTypes: ['Ingress'] },
    });
    const policies = new NodePolicies({
      client: cluster.client,
      services: { isKnown: true, slicesOfPeers: () => [], slicesClosedTo: () => [], onChange: () => {} },
      directory,
      logger: silentLogger,
      clock,
      nodeAddresses: ['10.0.0.1'],
      tasks: () => [own],
      taskRanges: () => [],
    });
    onTestFinished(async () => {
      await policies.stop();
      await Promise.all([cluster.stop(), removePolicyTables()]);
      rmSync(directory, { recursive: true });
    });
    policies.start();
    const listing = () => nft('list table ip gantry-policies');
    const rules = await eventually('the rules are installed', listing);
    await policies.protect(own, own);
    nft('flush table ip gantry-policies');
    expect(listing()).not.toBe(rules);
    await clock.advance(60_000);
    await eventually('the rules return', () => listing() === rules);
  });

  it("are compared with the machine's firewall only after a change", async () => {
    const clock = new VirtualClock();
    const ports = () => ({ dns: 53, tcp: [], udp: [] });
    const firewall = new HostFirewall({ families: [4], ports, clock, logger: silentLogger });
    const sync = vi.spyOn(firewall, 'sync');
    const pauses = vi.spyOn(clock, 'after');
    const syncsOfNextCheck = async (): Promise<number> => {
      const [paused, synced] = [pauses.mock.calls.length, sync.mock.calls.length];
      await clock.advance(10_000);
      await eventually('the check ends', () => pauses.mock.calls.length > paused);
      return sync.mock.calls.length - synced;
    };
    firewall.start();
    onTestFinished(() => firewall.stop());
    await eventually('the first check ends', () => pauses.mock.calls.length > 0);
    await syncsOfNextCheck();
    expect([await syncsOfNextCheck(), await syncsOfNextCheck()]).toEqual([0, 0]);
    nft('add table ip one');
    expect([await syncsOfNextCheck(), await syncsOfNextCheck()]).toEqual([1, 0]);
  });
});
