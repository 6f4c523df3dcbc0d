import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { allowForwarding } from '../../../nodeagent/network/forwarding.ts';

it('enabling IPv6 forwarding keeps router advertisements working, even if a link disappears', async () => {
  const settings = mkdtempSync(join(tmpdir(), 'gantry-test-forwarding-'));
  onTestFinished(() => rmSync(settings, { recursive: true }));
  const fileOf = (name: string): string => join(settings, 'ipv6/conf', name);
  const before = {
    'all/forwarding': '0',
    'default/accept_ra': '1',
    'eth0/accept_ra': '1',
    'br0/accept_ra': '0',
  };
  for (const [name, value] of Object.entries(before)) {
    mkdirSync(dirname(fileOf(name)), { recursive: true });
    writeFileSync(fileOf(name), `${value}\n`);
  }
  // This link has no settings files, as if its task exited after the links were listed.
  mkdirSync(fileOf('veth1'));
  await allowForwarding(6, settings);
  const after = Object.keys(before).map((name) => readFileSync(fileOf(name), 'utf8').trim());
  expect(after).toEqual(['1', '1', '2', '0']);
});
