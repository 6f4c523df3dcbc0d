/** Connects a command of the user to an address inside a rootless cluster's network, to which the host has no route. */
import { spawn } from 'node:child_process';
import type { Duplex } from 'node:stream';
import type { Dial } from '../../../client/transport/node-request.ts';
import { toolEnvironment } from '../../../nodeagent/command.ts';
import type { ClusterHome } from '../cluster-home.ts';
import { enterCommand } from './namespaces.ts';

/** Each connection has a socat process, which ends with it. */
export async function dialInside(home: ClusterHome): Promise<Dial> {
  const [command = '', ...args] = [...(await enterCommand(home)), 'socat'];
  return (host, port) => {
    // execa has no duplex stream on a single descriptor.
    const child = spawn(
      command,
      [...args, '-b262144', 'FD:3', `TCP:${host}:${port},connect-timeout=10,nodelay`],
      {
        env: toolEnvironment,
        stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
      },
    );
    const socket = child.stdio[3] as Duplex;
    child.on('error', (error) => socket.destroy(error)).unref();
    return socket;
  };
}
