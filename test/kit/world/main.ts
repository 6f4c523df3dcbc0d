/** `npm run world -- [NAME=KIND]…` keeps a world for use by hand, until Ctrl-C or SIGTERM. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { shellQuoted } from '../../../lib/shell-quote.ts';
import { root } from '../../tiers/test-files.ts';
import type { Machine } from './machine.ts';
import { type ConnectionKind, connectionKinds } from './network.ts';
import { World } from './world.ts';

function parseMachine(argument: string): [string, ConnectionKind] {
  const [, name, given] = /^([a-z][a-z0-9-]*)=(\w+)$/.exec(argument) ?? [];
  const kind = connectionKinds.find((each) => each === given);
  if (name && kind) return [name, kind];
  console.error(`"${argument}" is not NAME=KIND; the kinds are ${connectionKinds.join(', ')}`);
  return process.exit(2);
}

function writeLogins(directory: string, machine: Machine): void {
  for (const account of ['root', 'user'] as const) {
    const file = join(directory, `${account}@${machine.name}`);
    const enter = machine[account].enter.map(shellQuoted).join(' ');
    writeFileSync(file, `#!/bin/sh\n[ $# -gt 0 ] || set -- bash\nexec ${enter} TERM="$TERM" "$@"\n`, {
      mode: 0o700,
    });
    console.log(`${file} [COMMAND…]   # ${machine.address}`);
  }
}

const wanted = (process.argv.length > 2 ? process.argv.slice(2) : ['laptop=home']).map(parseMachine);
const images = ['nginx:latest', 'nginx:1.27', 'postgres:16', 'node:26-slim', 'private/busybox:latest'];
process.env['PATH'] += `:${join(root, 'node_modules/.cache/test-tools/bin')}`;
const stopped = new Promise((resolve) => process.on('SIGINT', resolve).on('SIGTERM', resolve));
const world = await World.create();
try {
  await world.startServers();
  await world.publish(...images);
  writeLogins(world.directory, world.servers.machine);
  for (const [name, kind] of wanted) writeLogins(world.directory, await world.add(name, kind));
  console.log(`images: ${images.join(', ')}\nready; Ctrl-C or "kill ${process.pid}" removes the world`);
  await stopped;
} finally {
  await world.remove();
}
