/** `gantry certificate`: the CA of Ingresses and Gateways, and the commands that `cluster/credentials` implements. */
import { ownAuthority } from '../../api/kinds/foreign/certificate-names.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { DirectoryFlags } from '../../cluster/options.ts';
import type { CommandFunction } from '../command.ts';

export const root: CommandFunction<object> = async (context) => {
  const { client } = await context.session();
  const certificate = (await client.get(ConfigMap, ownAuthority).catch(undefinedIfNotFound))?.data?.[
    'ca.crt'
  ];
  if (!certificate)
    throw new ApiError(
      'NotFound',
      'the cluster has no authority of its own yet: it comes with the first certificate it signs',
    );
  context.io.out(certificate);
  return 0;
};

export const renewAdmin: CommandFunction<DirectoryFlags> = async (context, _args, flags) =>
  (await context.localCluster()).renewAdmin(flags, context.io);
