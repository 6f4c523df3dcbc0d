/** `gantry mesos`: serves Mesos frameworks with the caller's permissions, until it is interrupted. */
import { once } from 'node:events';
import { stderrLogger } from '../../lib/stderr-logger.ts';
import { type MesosFlags, serveMesos } from '../../mesos/serve.ts';
import type { CommandFunction } from '../command.ts';

export const mesos: CommandFunction<MesosFlags> = async (context, _args, flags) => {
  const { client, namespace } = await context.session();
  const { listen, advertise, region, tlsCert, tlsKey, credentials, trustLoopback, acls, operators } = flags;
  const given = { listen, advertise, region, tlsCert, tlsKey, credentials, trustLoopback, acls, operators };
  const master = await serveMesos({ ...given, client, namespace, logger: stderrLogger });
  context.io.out(`Master: ${master.url}\n`);
  if (!context.signal.aborted) await once(context.signal, 'abort');
  await master.stop();
  return 0;
};
