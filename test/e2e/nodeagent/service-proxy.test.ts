/** The kernel's table of service addresses, on a real kernel. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, describe, expect, it } from 'vitest';

it('datagrams go on to an endpoint that is there, whoever led them before, and those of a client stay with theirs', async () => {
  const script = join(import.meta.dirname, 'datagram-client.ts');
  const { stdout } = await execa('unshare', ['--net', process.execPath, '--import', 'tsx', script]);
  const { kept, returning, afterRestart, patient } = JSON.parse(stdout);
  expect(kept).toEqual(['10.0.0.1', '10.0.0.2']);
  expect(afterRestart).toEqual(['10.0.0.1', '10.0.0.2']);
  expect(patient).toBe('10.0.0.1');
  expect(new Set(returning).size).toBe(1);
});

describe('on a node without a default route, whose machine drops what it passes on', () => {
  let seen: { answers: Record<string, string>; ledTo: string[][]; ledOtherwise: string[][]; tasks: string[] };
  beforeAll(async () => {
    const directory = mkdtempSync(join(tmpdir(), 'service-network-'));
    const script = join(import.meta.dirname, 'service-network.ts');
    const own = ['--net', '--mount', '--pid', '--fork', '--mount-proc'];
    const run = [process.execPath, '--import', 'tsx', script, directory];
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

  it.each(['node', 'task', 'outside'])('an address leads there, or is refused: %s', (from) => {
    expect(seen.answers[from]).toBe(seen.tasks[0]);
    expect(seen.answers[`${from}, nobody`]).toBe('Connection refused');
  });

  it('an address is refused at once before there is an agent', () => {
    expect(seen.answers['no agent']).toBe('No route to host');
  });

  it('who knocks at an endpoint that goes is let in by another', () => {
    expect(seen.answers['knocking']).toBe(seen.tasks[1]);
  });

  it('clients stay with their endpoint when others come, and when others go', () => {
    const [before, after, atLast] = seen.ledTo;
    expect(seen.tasks).toEqual(expect.arrayContaining(before ?? []));
    expect(after).toEqual(before);
    const [gone, kept] = seen.tasks;
    expect(atLast?.filter((_, client) => before?.[client] === kept).every((led) => led === kept)).toBe(true);
    expect(atLast).not.toContain(gone);
    // By whichever way they come.
    expect(seen.ledOtherwise).toEqual(seen.ledTo);
  });

  it('answers for the address of a load balancer, but not beside another machine while it is cut off', () => {
    expect(seen.answers['cut off, beside another']).toBe('gives way, gives way');
    expect(seen.answers['told to']).toBe('answers, answers');
    expect(seen.answers['cut off, alone']).toBe('answers, answers');
  });

  it('tells the link of an IPv6 address that it takes over, and makes no connections from it', () => {
    expect(seen.answers['link']).toContain(`link/ether ${seen.answers['known as']} `);
    expect(seen.answers['own source']).toContain('src 2001:db8::1 ');
  });

  it('the address of a load balancer is open to those that the service names', () => {
    expect(seen.tasks).toContain(seen.answers['who may']);
    expect(seen.tasks).not.toContain(seen.answers['who may not']);
  });
});
