// @module-tag ci
/** An idle agent runs no `nft` or `iptables`, but still notices when another program changes the rules. */
import { execFileSync } from 'node:child_process';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { HostFirewall } from '../../../nodeagent/network/firewall/host-firewall.ts';
import { LoadedRules, rulesetGeneration } from '../../../nodeagent/network/ruleset-changes.ts';
import { eventually } from '../../kit/eventually.ts';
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
