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
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
];

export function startBrowser(): Promise<Browser> {
  // As root, Chromium starts only without its sandbox.
  const args = [...flags, ...(process.getuid?.() === 0 ? ['--no-sandbox'] : [])];
  return chromium.launch({ executablePath: join(import.meta.dirname, 'chromium.pl'), args });
}
