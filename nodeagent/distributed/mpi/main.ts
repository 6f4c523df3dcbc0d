/**
 * The helper that lets mpirun start its daemons in the members of a distributed job, without an SSH server,
 * keys or API permissions. The node agent mounts it into the first container of each member.
 *
 *    leader SETTINGS COMMAND…     the main process of member 0
 *    worker SETTINGS              the main process of the other members
 *    rsh SOCKET HOST COMMAND…     what mpirun calls instead of ssh
 */
import { connect } from 'node:net';
import { messageOf } from '../../../lib/errors.ts';
import { lead } from './leader.ts';
import { type MpiSettings, receive, send } from './protocol.ts';
import { work } from './worker.ts';

function remoteShell(path: string, [host = '', ...words]: string[]): Promise<number> {
  const member = Number(/-(\d+)$/.exec(host)?.[1]);
  if (Number.isNaN(member)) throw new Error(`host ${host} is not a member of this job`);
  return new Promise((resolve, reject) => {
    const socket = connect(path).on('error', reject);
    socket.on('close', () => reject(new Error('the leader closed the connection')));
    receive(socket, ({ exitCode = 1 }) => {
      if (exitCode !== 0)
        process.stderr.write(`gantry-mpi: the command failed in member ${member}; see that member's log\n`);
      resolve(exitCode);
    });
    send(socket, { member, command: words.join(' ') });
  });
}

async function main([role, first = '', ...rest]: string[]): Promise<number> {
  if (role === 'rsh') return remoteShell(first, rest);
  const settings = JSON.parse(first) as MpiSettings;
  if (role === 'leader') return lead(settings, rest, process.env);
  await work(settings);
  return 0;
}

main(process.argv.slice(2)).then(process.exit, (error: unknown) => {
  process.stderr.write(`gantry-mpi: ${messageOf(error)}\n`);
  process.exit(1);
});
