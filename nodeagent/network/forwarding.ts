/** Enables IP forwarding in the kernel, where it is off by default. */
import { existsSync } from 'node:fs';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Family } from '../../lib/ip-address.ts';

const files = { 4: 'ipv4/ip_forward', 6: 'ipv6/conf/all/forwarding' } as const;

/** Enables forwarding for an IP family. Idempotent. */
export async function allowForwarding(family: Family, settings = '/proc/sys/net'): Promise<void> {
  const file = join(settings, files[family]);
  if ((await settingOf(file)) === '1') return;
  if (family === 6) await keepAcceptingRouterAdvertisements(join(settings, 'ipv6/conf'));
  await writeFile(file, '1');
}

/**
 * Sets accept_ra=2 on each interface that accepts router advertisements. Without this setting, the machine
 * would ignore the advertisements once IPv6 forwarding is enabled, and would lose its default route.
 */
async function keepAcceptingRouterAdvertisements(linksDirectory: string): Promise<void> {
  const links = (await readdir(linksDirectory)).filter((name) => name !== 'all' && name !== 'default');
  for (const link of links) {
    const file = join(linksDirectory, link, 'accept_ra');
    try {
      if ((await settingOf(file)) === '1') await writeFile(file, '2');
    } catch (error) {
      // Ignore the error if the interface was removed in the meantime, as task interfaces often are.
      if (existsSync(file)) throw error;
    }
  }
}

async function settingOf(file: string): Promise<string> {
  return (await readFile(file, 'utf8')).trim();
}
