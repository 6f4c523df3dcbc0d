/**
 * Implements `gantry join --server`, which adds this machine as another server of an existing cluster. The
 * machine uses the join token to obtain an intermediate CA, and signs its own certificates with that CA. It
 * then uses administrator credentials to add itself to etcd.
 *
 * After the join, this server is equivalent to the first server, and is likewise started with `gantry
 * server`. A server whose etcd member was removed uses the same steps to rejoin.
 */
import { existsSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { defaultNamespace } from '../../api/kinds/names.ts';
import { Service } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { kubernetesServiceName } from '../../api/server/reconcilers/kubernetes-service-names.ts';
import { membersOf } from '../../api/store/etcd-members.ts';
import { requestCertificate, serverCaSpec } from '../../client/access/certificate-request.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { replaceFile } from '../../client/access/shared-file.ts';
import { connect, withClient } from '../../client/http-client.ts';
import { poll } from '../../lib/poll.ts';
import { parseTimeout } from '../../lib/terminal/age.ts';
import { addMember, promoteLearners } from '../etcd/membership.ts';
import { clientEndpoint, type StoreMember, storeUrl } from '../etcd/store-member.ts';
import { writeJson } from '../host/json-file.ts';
import { Steps } from '../steps.ts';
import { withEtcd } from './etcd-access.ts';
import type { JoinCredentials } from './join-credentials.ts';
import { ensureOwnCertificates } from './machine-certificates.ts';
import type { MachineContext } from './machine-context.ts';
import { addressTowards, machineFacts } from './machine-facts.ts';
import type { JoinFlags } from './machine-flags.ts';
import {
  createMachineHome,
  kubeconfigIn,
  type MachineHome,
  type MachineRecord,
  readMachine,
} from './machine-home.ts';
import { explainTokenError, writeIdentity } from './node-identity.ts';
import { checkIpFamilies, planServer } from './plan-machine.ts';
import { besideStore } from './recover-quorum.ts';
import { saveMembers } from './saved-members.ts';
import { prepareServer, startServer } from './server.ts';
import { storeDirectory } from './store-directory.ts';

const pollMs = 200;

export async function joinAsServer(
  invitation: JoinCredentials,
  flags: JoinFlags,
  context: MachineContext,
): Promise<number> {
  const { home, clock, output } = context;
  const steps = new Steps(3, output, clock);
  const planned = await steps.run('machine', async (note) => {
    const machine = await plan(invitation, flags, context);
    note(`${machine.name}, ${machine.address}`);
    return machine;
  });
  await steps.run('intermediate CA', async (note) => {
    await requestIntermediateCa(home, planned, invitation.config);
    note(home.pki);
  });
  const store = await steps.run('store', async (note) => {
    const others = await joinStore(planned, invitation.config, context);
    note(`joined ${others.map(({ name }) => name).join(', ')}`);
    return others;
  });
  const code = await startServer({ ...flags, name: planned.cluster }, context);
  if (code === 0) await awaitPromotion(planned, store, context, parseTimeout(flags.timeout));
  return code;
}

async function plan(
  { config, cluster, ranges }: JoinCredentials,
  flags: JoinFlags,
  context: MachineContext,
): Promise<MachineRecord> {
  const { home } = context;
  const facts = await machineFacts();
  const towards = await addressTowards(config.server);
  const addresses = [...new Set([...(towards ? [towards] : []), ...facts.addresses])];
  const planned = planServer(
    await readMachine(home),
    { ...flags, name: cluster },
    { home, facts: { ...facts, addresses, canHaveMember: true } },
  );
  const machine = { ...planned, ...(ranges ? { ranges } : {}) };
  await prepareServer({ machine, flags, apiServer: config }, context);
  await createMachineHome(home);
  return machine;
}

/**
 * Uses the join token to request this server's intermediate CA, and saves it together with the cluster's root
 * certificate.
 */
async function requestIntermediateCa(
  home: MachineHome,
  { name }: MachineRecord,
  config: ClusterConfig,
): Promise<void> {
  const issued = withClient(config, (client) => requestCertificate(client, serverCaSpec(name)));
  await writeIdentity(home.pki, 'authority', await issued.catch(explainTokenError));
  await replaceFile(join(home.pki, 'ca.crt'), config.ca ?? '', 0o644);
}

/**
 * Adds this server to the etcd cluster, and returns the existing members. If the join is interrupted, the
 * next attempt starts from the beginning. No progress is recorded, because the machine's configuration
 * (machine.json) is saved only in the last step.
 */
async function joinStore(
  machine: MachineRecord,
  { server }: ClusterConfig,
  { home, clock }: MachineContext,
): Promise<StoreMember[]> {
  const { member, ...base } = machine.server!;
  const joined = { ...base, hasJoined: true };
  // Delete the node's client certificate, because `gantry remove` revoked it.
  if (member?.isRemoved) await rm(join(home.pki, 'node-client.crt'), { force: true });
  await ensureOwnCertificates(home, { ...machine, server: joined });
  // Connect to the existing server through which this machine is joining, because this machine's own API
  // server is not running yet.
  const client = connect({
    ...(await loadClusterConfig([kubeconfigIn(home, 'admin')])),
    server,
    servers: [server],
  });
  try {
    const at = { namespace: defaultNamespace, name: kubernetesServiceName };
    checkIpFamilies(await client.get(Service, at), machine);
    const { authority, members } = await storeDirectory(client);
    const others = members.filter(({ name }) => name !== machine.name);
    if (others.length === 0)
      throw new ApiError(
        'Conflict',
        `the cluster's only server is also named ${machine.name}; choose another name with --node-name`,
      );
    await replaceFile(join(home.storePki, 'ca.crt'), authority, 0o644);
    await writeIdentity(
      home.storePki,
      'authority',
      await requestCertificate(client, serverCaSpec(machine.name, 'store')),
    );
    await ensureOwnCertificates(home, { ...machine, server: { ...joined, member: {} } });
    // If this server was removed from etcd earlier, move its old etcd data aside instead of deleting it. The
    // data may contain writes that were never replicated.
    if (member?.isRemoved && existsSync(home.store))
      await rename(home.store, besideStore({ home, clock }, 'removed'));
    // Delete any etcd data that an earlier failed join left behind. This is safe, because the etcd member
    // from that join never became active.
    await rm(home.store, { recursive: true, force: true });
    const joining = await withEtcd({ home, clock }, others.map(clientEndpoint), (etcd) =>
      addMember(etcd, machine, clock),
    );
    const store = storeUrl([machine, ...others], home.storePki);
    await writeJson(home.recordFile, { ...machine, server: { ...joined, store, member: { joining } } });
    return others;
  } finally {
    client.close();
  }
}

/**
 * Waits for this machine's etcd member to start and catch up with the other members. A new member starts as a
 * learner, which cannot vote. After the wait, this function promotes the learners that should become voting
 * members.
 */
async function awaitPromotion(
  { name }: MachineRecord,
  others: readonly StoreMember[],
  { home, clock }: MachineContext,
  timeoutMs: number,
): Promise<void> {
  const endpoints = others.map(clientEndpoint);
  await withEtcd({ home, clock }, endpoints, async (access) => {
    const hasStarted = async (): Promise<boolean> =>
      (await membersOf(access)).some((member) => member.name === name);
    if (!(await poll(hasStarted, { clock, intervalMs: pollMs, timeoutMs })))
      throw new ApiError(
        'Timeout',
        `the etcd member on this machine did not start; see the logs in ${home.logs}`,
      );
    await promoteLearners(access, clock);
  });
  await saveMembers({ home, clock }, endpoints);
}
