/**
 * The `gantry certificate` commands. `root` prints the CA certificate for Ingresses and Gateways.
 * `renew-admin`, `rotate-ca` and `rotate-sa-key` call their implementations in `cluster/credentials`.
 */
import { ingressCaConfigMap } from '../../api/kinds/certificates/certificate-names.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { DirectoryFlags } from '../../cluster/install/machine-home.ts';
import { parseDuration } from '../../lib/terminal/age.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { untilInterrupted } from '../until-interrupted.ts';

export const root: CommandFunction<object> = async (context) => {
  const { client } = await context.session();
  const certificate = (await client.get(ConfigMap, ingressCaConfigMap).catch(undefinedIfNotFound))?.data?.[
    'ca.crt'
  ];
  if (!certificate)
    throw new ApiError(
      'NotFound',
      'the cluster has no ingress CA yet; it is created when the first certificate is issued',
    );
  context.io.out(certificate);
  return 0;
};

/**
 * Loads the credential commands on demand. Their module is large, and `gantry certificate root` does not need
 * it.
 */
const loadCredentials = () => import('../../cluster/credentials/commands.ts');

export const renewAdmin: CommandFunction<DirectoryFlags> = async (context, _args, flags) =>
  (await loadCredentials()).renewAdmin(flags, context);

interface RotationFlags {
  timeout: string;
  skip?: string[];
}

const resumeHint = 'run the same command again to continue';

export const rotateCa: CommandFunction<RotationFlags & { finish?: boolean; restart?: boolean }> = async (
  context,
  _args,
  flags,
) => {
  if (flags.finish && flags.restart) throw new UsageError('--finish and --restart are mutually exclusive');
  const [cluster, rotation] = [await loadCredentials(), await rotationOf(context, flags)];
  const { clientCertificate } = await context.session();
  const running = flags.finish
    ? cluster.finishCaRotation(rotation, clientCertificate)
    : cluster.rotateCa(rotation, flags);
  return untilInterrupted(running, context, resumeHint);
};

export const rotateSaKey: CommandFunction<RotationFlags & { grace: string }> = async (
  context,
  _args,
  flags,
) => {
  const graceMs = parseDuration(flags.grace, '--grace');
  const [cluster, rotation] = [await loadCredentials(), await rotationOf(context, flags)];
  return untilInterrupted(cluster.rotateTokenKeys(rotation, graceMs), context, resumeHint);
};

async function rotationOf({ session, clock, io }: CommandContext, { timeout, skip = [] }: RotationFlags) {
  const timeoutMs = parseDuration(timeout, '--timeout');
  const { client } = await session();
  return { client, clock, output: io, timeoutMs, skip };
}
