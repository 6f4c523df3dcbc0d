/**
 * Implements `gantry certificate rotate-ca`, which replaces the cluster CA while the cluster runs
 * (docs/design/0055). A rotation has several phases. Progress is stored in a ConfigMap, so running the
 * command again resumes an interrupted rotation.
 *
 * Invariant: the private key of the new root CA is never saved, so an interruption loses it. The key is
 * therefore needed only in the first phase, to sign an intermediate CA for each server. Machines start to
 * trust the new root only after that, and the remaining phases can resume without the key.
 *
 * Instead of resuming, a rotation can also start over with another new root CA (`--restart`), from any phase.
 * This is safe because machines keep trusting all earlier root CAs until the last phase, Finish.
 */
import { bootstrapSecretType } from '../../api/kinds/access/bootstrap-secret.ts';
import { clusterInfo, publicNamespace } from '../../api/kinds/access/cluster-info.ts';
import { entryIn } from '../../api/kinds/access/credentials-record.ts';
import {
  type CaPhase,
  type CaRotation,
  hasReached,
  caRotation as names,
  reportKey,
  type ServerReport,
} from '../../api/kinds/access/rotations.ts';
import { systemNamespace } from '../../api/kinds/names.ts';
import { ConfigMap, Secret } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { isTrustedBy } from '../../api/meta/certificates/trust.ts';
import { createCertificateAuthority } from '../../api/server/access/pki.ts';
import { readCredentialsRecord, writeCredentialsRecord } from '../../client/access/credentials-record.ts';
import { parseRequest, sign } from '../../controllers/access/certificate-signer/signing.ts';
import { Steps } from '../steps.ts';
import {
  awaitReports,
  checkMachines,
  type Machine,
  machinesOf,
  nextRotationId,
  type Reporters,
  type RotationContext,
  withoutReports,
} from './rotation-progress.ts';
import { patchTokenSecrets } from './token-secrets.ts';

const command = 'gantry certificate rotate-ca';
const isServer = (machine: Machine): boolean => machine.isServer;
/**
 * Makes a CA rotation phase wait until every machine in the cluster reports that it has completed the phase.
 * Servers and nodes report separately. A machine that is both needs only its server report, because one
 * process there replaces the certificate files of both roles.
 */
const everyMachine: Reporters = { server: isServer, node: (machine) => !machine.isServer };

const reportersOf = (phase: CaPhase): Reporters =>
  phase === 'Prepare' || phase === 'ReissueServers' ? { server: isServer } : everyMachine;

/**
 * Runs all phases of a CA rotation except the last one, Finish. Afterwards, every machine has certificates
 * from the new CA, and both the old and the new CA are trusted.
 */
export async function rotateCa(context: RotationContext, { restart = false }): Promise<number> {
  const { client, clock, output } = context;
  await checkCluster(context);
  const known = entryIn<CaRotation>(await readCredentialsRecord(client), names.key);
  if (known?.phase === 'Finish' && !restart)
    throw new ApiError(
      'Conflict',
      `removal of the previous CA has started but not finished; complete it with '${command} --finish'`,
    );
  const steps = new Steps(4, output, clock);
  let rotation = await steps.run('new CA', async (note) => {
    if (restart || !known?.root || (await serverLeftOut(context, known))) return prepare(context, known);
    note('resuming a CA rotation that was started earlier');
    return known;
  });
  for (const [phase, title] of [
    ['Trust', 'make machines trust both the previous and the new CA'],
    ['ReissueServers', 'issue new certificates to servers'],
    ['ReissueNodes', 'issue new certificates to nodes'],
  ] as const)
    await steps.run(title, async () => {
      if (rotation.phase === phase || !hasReached(rotation, phase))
        rotation = await enter(context, { ...rotation, phase });
    });
  output.out(`the machines use the new CA after ${steps.elapsedSeconds} s; the previous CA is still trusted

Next, replace the credentials of people and programs outside the cluster:
  - administrators: copy admin.kubeconfig from a server (the servers' own kubeconfigs are updated)
  - other users: gantry kubeconfig USER
Then remove the previous CA:

  ${command} --finish
`);
  return 0;
}

/**
 * Runs Finish, the last phase of a CA rotation, which removes the previous CA. `ownCertificate` is the PEM
 * client certificate that this command authenticates with. It is undefined if the command uses a token.
 */
export async function finishCaRotation(context: RotationContext, ownCertificate?: string): Promise<number> {
  const { client, clock, output } = context;
  await checkCluster(context);
  const rotation = entryIn<CaRotation>(await readCredentialsRecord(client), names.key);
  if (!rotation?.root || !hasReached(rotation, 'ReissueNodes'))
    throw new ApiError(
      'Conflict',
      `cannot finish the CA rotation: it has not been started, or has not yet issued new certificates to all servers and nodes; run '${command}' first`,
    );
  const { root } = rotation;
  if (ownCertificate !== undefined && !isTrustedBy(ownCertificate, root))
    throw new ApiError(
      'Conflict',
      "this kubeconfig's certificate was issued by the previous CA, so finishing the rotation would lock you out; use the admin.kubeconfig file from one of the servers",
    );
  const steps = new Steps(3, output, clock);
  await steps.run('check that servers and nodes use the new CA', async () => {
    if (rotation.phase !== 'Finish') await enter(context, rotation);
  });
  await steps.run(
    'update ca.crt in service account token Secrets, and delete the join tokens tied to the previous CA',
    async (note) => {
      await patchTokenSecrets(context, { 'ca.crt': Buffer.from(root).toString('base64') });
      note(`deleted ${await deleteJoinTokens(context)} join tokens that were tied to the previous CA`);
    },
  );
  await steps.run('make machines stop trusting the previous CA', () =>
    enter(context, { ...rotation, phase: 'Finish' }),
  );
  const data = await readCredentialsRecord(client);
  await writeCredentialsRecord(client, { ...withoutReports(data, names), [names.key]: null });
  output.out(
    `CA rotation finished in ${steps.elapsedSeconds} s; certificates signed by the previous CA are now rejected\n`,
  );
  for (const name of context.skip)
    output.err(
      `Warning: ${name} was excluded from the rotation with --skip and may still trust the previous CA. Join it to the cluster again with a token from 'gantry token create'; if it is a server, run 'gantry leave' on it first.\n`,
    );
  return 0;
}

async function checkCluster(context: RotationContext): Promise<void> {
  const at = { namespace: publicNamespace, name: clusterInfo };
  const info = await context.client.get(ConfigMap, at).catch(undefinedIfNotFound);
  if (info?.data?.['cluster'] === undefined)
    throw new ApiError(
      'Conflict',
      "only a cluster that was set up with 'gantry server' can rotate its CA; to give a local cluster a new CA, recreate it with 'gantry down' and 'gantry up'",
    );
  await checkMachines(context);
}

async function enter(context: RotationContext, rotation: CaRotation): Promise<CaRotation> {
  await writeCredentialsRecord(context.client, { [names.key]: rotation });
  await awaitReports(context, { names, rotation }, reportersOf(rotation.phase));
  return rotation;
}

/**
 * Returns whether the CA rotation must start over because it missed a server. At its start, a rotation signs
 * an intermediate CA for each server, and then discards the new root's private key. If a server joins or
 * comes back online after that, no key is left to sign its intermediate CA.
 */
async function serverLeftOut(context: RotationContext, { authorities = {} }: CaRotation): Promise<boolean> {
  return (await machinesOf(context)).some((machine) => machine.isServer && !authorities[machine.address]);
}

/**
 * Starts a CA rotation: creates the new root CA and signs an intermediate CA for each server. Returns the
 * rotation's state, with its phase set to Trust. The caller must save that state.
 */
async function prepare(context: RotationContext, previous: CaRotation | undefined): Promise<CaRotation> {
  const { clock } = context;
  const { id } = await enter(context, { id: nextRotationId(clock, previous), phase: 'Prepare' });
  const data = await readCredentialsRecord(context.client);
  const { certPem: certificate, keyPem: key } = await createCertificateAuthority(`gantry-root-${id}`);
  const authorities: Record<string, string> = {};
  for (const { address } of (await machinesOf(context)).filter(isServer)) {
    const { request } = entryIn<ServerReport>(data, reportKey(names, address)) ?? {};
    if (request === undefined) continue;
    const parsed = await parseRequest(Buffer.from(request).toString('base64'));
    const issue = { usages: ['cert sign'], seconds: 0, nowMs: clock.now() };
    authorities[address] = await sign(parsed, { certificate, key }, issue);
  }
  return { id, phase: 'Trust', root: `${certificate.trimEnd()}\n`, authorities };
}

async function deleteJoinTokens({ client }: RotationContext): Promise<number> {
  const query = { namespace: systemNamespace, fieldSelector: `type=${bootstrapSecretType}` };
  const { items } = await client.list(Secret, query);
  for (const { metadata } of items) await client.delete(Secret, metadata).catch(undefinedIfNotFound);
  return items.length;
}
