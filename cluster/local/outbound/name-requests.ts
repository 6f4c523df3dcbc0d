/** Resolves names for agents that cannot reach the machine's name servers. pull-socket.ts lists the routes. */
import { lookup } from 'node:dns/promises';
import type { IncomingMessage } from 'node:http';
import { systemClock } from '../../../lib/clock.ts';
import { readAll } from '../../../lib/read-all.ts';
import { Forwarder } from '../../../nodeagent/dns/forwarder.ts';
import { machineResolvers } from '../../../nodeagent/dns/machine-resolvers.ts';

const forwarder = new Forwarder({ resolvers: machineResolvers, clock: systemClock });

/** Returns the body of the response, or undefined if the name cannot be resolved. */
export async function answerNameRequest(request: IncomingMessage): Promise<Buffer | string | undefined> {
  const { pathname, searchParams } = new URL(request.url ?? '', 'http://supervisor');
  if (pathname === '/dns/address')
    return (await lookup(searchParams.get('host') ?? '', 4).catch(() => undefined))?.address;
  return forwarder.forward(await readAll(request), pathname === '/dns/tcp' ? 'tcp' : 'udp');
}
