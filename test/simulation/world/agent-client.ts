/** Answers the API server's requests to agents: for logs, and for the volumes that a node holds. */
import { Readable } from 'node:stream';
import { ApiError } from '../../../api/meta/api-error.ts';
import { heldVolumesPath } from '../../../api/meta/restore-report.ts';
import type { NodeClient } from '../../../api/server/agents/node-client.ts';
import { self } from '../kernel/kernel.ts';
import type { World } from './world.ts';

export function agentClient(world: World): NodeClient {
  return {
    async stream({ hostname, pathname }) {
      const machine = world.machines.find(({ address }) => address === hostname);
      if (!machine?.reaches(self().host))
        throw new ApiError('ServiceUnavailable', `cannot connect to ${hostname}`);
      const container = world.containers.findLast(
        ({ host, key }) => host === machine && pathname.includes(`/${key}/`),
      );
      const text =
        pathname === heldVolumesPath ? JSON.stringify({ paths: machine.volumePaths() }) : container?.log;
      if (text === undefined) throw new ApiError('NotFound', `${pathname} not found`);
      return Readable.from([Buffer.from(text)]);
    },
    openStream: () =>
      Promise.reject(new ApiError('ServiceUnavailable', 'the simulation has no exec streams')),
  };
}
