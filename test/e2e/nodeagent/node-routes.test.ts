// @module-tag ci
/** Tests routing between tasks on several machines, on a real kernel. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, describe, expect, it } from 'vitest';

interface Report {
  seen: Record<string, string>;
  bytes: Record<string, string>;
  left: string[];
}

describe('two nodes on one link, and a third behind a router', () => {
  let report: Report;
  beforeAll(async () => {
    const directory = mkdtempSync(join(tmpdir(), 'node-networks-'));
    const script = join(import.meta.dirname, 'node-networks.ts');
    const own = ['--net', '--mount', '--pid', '--fork', '--mount-proc'];
    const run = [process.execPath, script, directory];
    report = JSON.parse((await execa('unshare', [...own, ...run])).stdout);
    rmSync(directory, { recursive: true });
  });

  it.each([
    ['task n1 → task n2', '10.64.0.2'],
    ['task n1 → task far', '10.64.0.2'],
    ['task far → task n1', '10.64.2.2'],
    ['node n1 → task n2', '192.0.2.2'],
    ['node n1 → task far', '10.64.0.1'],
    ['node far → task n1', '10.64.2.1'],
    ['node n1 → service on far', '10.64.0.1'],
    ['task n1 → outside', '192.0.2.2'],
    ['task far → outside', '198.51.100.2'],
  ])('%s has the source address %s', (who, address) => {
    expect(report.seen[who]).toBe(address);
  });

  it('large responses arrive intact over links with a small MTU', () => {
    expect(Object.values(report.bytes)).toEqual(['1000000', '1000000', '1000000', '1000000']);
  });

  it('a node that leaves removes its network configuration and keeps unrelated routes', () => {
    for (const left of report.left) {
      expect(left).not.toMatch(/gantry|CNI|vxlan|10\.64\.\d+\.\d+\//);
      expect(left).toContain('203.0.113.0/24');
    }
  });
});

it('restores a route that was deleted, or that the kernel dropped with its interface', async () => {
  const script = join(import.meta.dirname, 'restored-route.ts');
  const run = ['--net', process.execPath, script];
  expect(await execa('unshare', run, { reject: false })).toMatchObject({ exitCode: 0, stderr: '' });
});
