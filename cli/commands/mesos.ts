/** `gantry mesos`: the cluster for schedulers that were written for Mesos. Handed on to the code that serves them. */
import type { MesosFlags } from '../../cluster/options.ts';
import type { CommandFunction } from '../command.ts';

export const mesos: CommandFunction<MesosFlags> = async (context, _args, flags) => {
  const { client, namespace } = await context.session();
  const { mesos: serve } = await context.localCluster();
  const { listen, advertise, region, tlsCert, tlsKey, credentials, trustLoopback, acls, operators } = flags;
  const given = { listen, advertise, region, tlsCert, tlsKey, credentials, trustLoopback, acls, operators };
  return serve({ ...given, client, namespace, signal: context.signal }, context.io);
};
