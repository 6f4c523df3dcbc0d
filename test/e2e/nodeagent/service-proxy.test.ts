// @module-tag ci
/** Tests the nftables rules for Service addresses on a real kernel. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, describe, expect, it } from 'vitest';

it('UDP flows move to a live endpoint, even across an agent restart, and keep session affinity', async () => {
  const script = join(import.meta.dirname, 'datagram-client.ts');
  const { stdout } = await execa('unshare', ['--net', process.execPath, script]);
  const { kept, returning, afterRestart, patient } = JSON.parse(stdout);
  expect(kept).toEqual(['10.0.0.1', '10.0.0.2']);
  expect(afterRestart).toEqual(['10.0.0.1', '10.0.0.2']);
  expect(patient).toBe('10.0.0.1');
  expect(new Set(returning).size).toBe(1);
});

describe('on a node without a default route that drops forwarded packets', () => {
  let seen: { answers: Record<string, string>; ledTo: string[][]; ledOtherwise: string[][]; tasks: string[] };
  beforeAll(async () => {
    const directory = mkdtempSync(join(tmpdir(), 'service-network-'));
    const script = join(import.meta.dirname, 'service-network.ts');
    const own = ['--net', '--mount', '--pid', '--fork', '--mount-proc'];
    const run = [process.execPath, script, directory];
    seen = JSON.parse((await execa('unshare', [...own, ...run])).stdout);
    rmSync(directory, { recursive: true });
  });

  it.each(['0', '1'])(
    'a task reaches itself and its neighbours through a service (br_netfilter: %s)',
    (isOn) => {
      expect(seen.answers[`itself ${isOn}`]).toBe(seen.tasks[0]);
      expect(seen.answers[`neighbour ${isOn}`]).toBe(seen.tasks[0]);
    },
  );

  it.each(['0', '1'])(
    'with local routing, only a task that reaches itself is masqueraded (br_netfilter: %s)',
    (isOn) => {
      const [self] = seen.tasks;
      expect(seen.answers[`routed itself ${isOn}`]).toBe(self);
      expect(seen.answers[`routed neighbour ${isOn}`]).toBe(self);
      expect(new Set(seen.answers[`masqueraded ${isOn}`]?.match(/src=\S+/g))).toEqual(
        new Set([`src=${self}`]),
      );
    },
  );

  it.each(['node', 'task', 'outside'])(
    'a service address routes to its endpoint, and an unassigned one is refused: from %s',
    (from) => {
      expect(seen.answers[from]).toBe(seen.tasks[0]);
      expect(seen.answers[`${from}, nobody`]).toBe('Connection refused');
    },
  );

  it('a service address fails immediately before the agent has started', () => {
    expect(seen.answers['no agent']).toBe('No route to host');
  });

  it('a pending connection to a removed endpoint is served by another', () => {
    expect(seen.answers['knocking']).toBe(seen.tasks[1]);
  });

  it('clients keep their endpoint when other endpoints are added or removed', () => {
    const [before, after, atLast] = seen.ledTo;
    expect(seen.tasks).toEqual(expect.arrayContaining(before ?? []));
    expect(after).toEqual(before);
    const [gone, kept] = seen.tasks;
    expect(atLast?.filter((_, client) => before?.[client] === kept).every((led) => led === kept)).toBe(true);
    expect(atLast).not.toContain(gone);
    // Session affinity also holds through the node port and the load balancer.
    expect(seen.ledOtherwise).toEqual(seen.ledTo);
  });

  it('the node announces a load balancer address, unless it is disconnected and another machine has the address', () => {
    expect(seen.answers['cut off, beside another']).toBe('gives way, gives way');
    expect(seen.answers['told to']).toBe('answers, answers');
    expect(seen.answers['cut off, alone']).toBe('answers, answers');
  });

  it('the node advertises an IPv6 address that it takes over, and never uses it as a source', () => {
    expect(seen.answers['link']).toContain(`link/ether ${seen.answers['known as']} `);
    expect(seen.answers['own source']).toContain('src 2001:db8::1 ');
  });

  it("a load balancer leaves the other ports of the machine's own addresses open, and closes those of a spare one", () => {
    expect(seen.answers).toMatchObject({
      'own address': `${seen.tasks[0]}, sshd`,
      'leased address': `${seen.tasks[0]}, sshd`,
      'spare address': `${seen.tasks[0]}, Connection refused`,
    });
  });

  it('the machine publishes its own addresses, and keeps them when their load balancer is deleted', () => {
    expect(seen.answers['published links']).toContain(',192.0.2.2/32');
    expect(seen.answers['addresses at last']).toContain('192.0.2.3/32');
    expect(seen.answers['addresses at last']).toMatch(/2001:db8::1\/64 .* valid_lft forever/);
    expect(seen.answers['addresses at last']).not.toContain('192.0.2.220');
  });

  it("a load balancer address accepts only the service's source ranges", () => {
    expect(seen.tasks).toContain(seen.answers['who may']);
    expect(seen.tasks).not.toContain(seen.answers['who may not']);
  });
});
