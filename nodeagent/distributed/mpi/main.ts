/**
 * The helper that lets mpirun start its daemons in the members of a distributed job, without an SSH server,
 * keys or API permissions. The node agent mounts it into the first container of each member.
 *
 *    leader SETTINGS COMMAND…     the main process of member 0
 *    worker SETTINGS              the main process of the other members
 */
import { messageOf } from '../../../lib/errors.ts';
import { lead } from './leader.ts';
import type { MpiSettings } from './protocol.ts';
import { work } from './worker.ts';

async function main([role, first = '', ...rest]: string[]): Promise<number> {
  const settings = JSON.parse(first) as MpiSettings;
  if (role === 'leader') return lead(settings, rest, process.env);
  await work(settings);
  return 0;
}

main(process.argv.slice(2)).then(process.exit, (error: unknown) => {
  process.stderr.write(`gantry-mpi: ${messageOf(error)}\n`);
  process.exit(1);
});
