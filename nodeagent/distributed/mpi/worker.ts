/**
 * A worker's side of the MPI helper. It connects to the leader and runs the commands that it receives. It
 * listens on no port, so nothing but the leader can make it run a command.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { execa } from 'execa';
import { systemClock } from '../../../lib/clock.ts';
import { poll } from '../../../lib/poll.ts';
import { succeeds } from '../../../lib/succeeds.ts';
import { exitCodeOf, type MpiSettings, receive, send, stopSignals } from './protocol.ts';

const reconnectMs = 200;

/** Resolves when the leader has exited. The leader's exit code decides whether the job has succeeded. */
export async function work(settings: MpiSettings): Promise<void> {
  let isConnected = false;
  // Once connected, ignore stop signals. mpirun passes the leader's signal to the ranks, which need time to save state.
  for (const signal of stopSignals)
    process.on(signal, () => {
      if (!isConnected) process.exit(exitCodeOf({ signal }));
    });
  const socket = await connectToLeader(settings);
  isConnected = true;
  receive(socket, async ({ command = '' }) => {
    const stdio = ['ignore', 'inherit', 'inherit'] as const;
    const result = await execa('/bin/sh', ['-c', command], { stdio, reject: false, cleanup: false });
    send(socket, { exitCode: exitCodeOf(result) });
  });
  send(socket, { member: settings.index });
  await new Promise((resolve) => socket.on('close', resolve));
}

async function connectToLeader({ addresses: [host = ''], leaderPort: port }: MpiSettings): Promise<Socket> {
  process.stderr.write(`gantry-mpi: connecting to the leader at ${host} port ${port}\n`);
  const tryConnect = (): Promise<Socket | undefined> => {
    const socket = connect({ host, port, keepAlive: true, keepAliveInitialDelay: 30_000 });
    return succeeds(once(socket, 'connect')).then((isConnected) => (isConnected ? socket : undefined));
  };
  return (await poll(tryConnect, { clock: systemClock, intervalMs: reconnectMs }))!;
}
