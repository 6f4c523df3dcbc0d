/**
 * Flags for Debian's Chromium that disable name resolution and background traffic, so that it reaches only
 * the addresses a test gives it.
 */
import { join } from 'node:path';
import { type Browser, chromium } from 'playwright-core';

const flags = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--disable-quic',
];

/** With `address`, the browser finds `*.example` there. */
export function startBrowser(address?: string): Promise<Browser> {
  const names = `--host-resolver-rules=${address ? `MAP *.example ${address}, ` : ''}MAP * ~NOTFOUND, EXCLUDE 127.0.0.1`;
  // As root, Chromium starts only without its sandbox.
  const args = [...flags, names, ...(process.getuid?.() === 0 ? ['--no-sandbox'] : [])];
  return chromium.launch({ executablePath: join(import.meta.dirname, 'chromium.pl'), args });
}
