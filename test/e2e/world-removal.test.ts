// @module-tag release
/** The test kit's `World.remove` must also clean up after a test that has damaged its cluster. */
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { separateMachines } from '../kit/world/world.ts';
import { builtCommand } from './built-command.ts';

it("nothing of a server is left, even if its first 'gantry leave' fails", async () => {
  const { machines, remove } = await separateMachines('stubborn');
  onTestFinished(remove);
  const server = machines.stubborn;
  await server.run('server', '--node-name', 'stubborn');
  expect(server.traces()).not.toEqual([]);
  const failOnce = '[ -e "$0" ] || { touch "$0"; exit 1; }; exec "$@"';
  server.command = ['sh', '-c', failOnce, join(server.directory, 'failed'), ...builtCommand()];
  await remove();
  expect(server.traces()).toEqual([]);
});
