/** The MemberCluster controller. It connects to each member, checks it periodically, and reports its capacity. */
import { memberCredentials } from '../../../api/kinds/fleet/member-kubeconfig.ts';
import { systemNamespace } from '../../../api/kinds/names.ts';
import { Job, MemberCluster, Namespace, Secret } from '../../../api/kinds/resources.ts';
import { hasReason, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { conditionOf, type NewCondition, withCondition } from '../../../api/meta/conditions.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  generationChanged,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { sameJson } from '../../../lib/json.ts';
import { statusBody } from '../../toolkit/writes.ts';
import type { Member } from './member.ts';
import type { MemberPool } from './pool.ts';

const checkIntervalMs = 5_000;
const syncIntervalMs = 200;

type Context = ReconcileContext & { pool: MemberPool };

class MemberProblem extends Error {
  readonly reason: string;

  constructor(reason: string, message: string) {
    super(message);
    this.reason = reason;
  }
}

export function memberClusterController(pool: MemberPool): ControllerDefinition {
  return (
    controller(MemberCluster)
      .when(generationChanged)
      .watches(Secret, membersThatUse, ({ object }) => object.metadata.namespace === systemNamespace)
      .reads(Namespace)
      // The check of an unreachable member occupies a worker until it times out.
      .options({ name: 'member-clusters', concurrency: 64, backoff: { baseMs: 50, maxMs: checkIntervalMs } })
      .reconcileKey((name, context) => reconcileMember(name, { ...context, pool }))
  );
}

function membersThatUse({ metadata }: Secret, { cache }: Caches): string[] {
  return cache(MemberCluster)
    .list()
    .filter(({ spec }) => spec.secretName === metadata.name)
    .map(keyOf);
}

async function reconcileMember(name: string, context: Context): Promise<Result | undefined> {
  const { cache, client, clock, events, pool } = context;
  const cluster = cache(MemberCluster).get(name);
  if (!cluster) return void (await pool.close(name));
  let { status } = cluster;
  let ready: NewCondition = { type: 'Ready', status: 'True', reason: 'Ready' };
  try {
    const member = await checkedMember(cluster, context);
    if (!(await member.checkSynced())) return { requeueAfterMs: syncIntervalMs };
    status = { ...status, type: member.type, clusterId: member.clusterId, ...member.capacity.totals() };
    pool.setReady(name, true);
  } catch (error) {
    const { reason, message } = problemOf(error, name);
    ready = { type: 'Ready', status: 'False', reason, message };
    // A member that returns gets new caches, so that no decision uses its state from before the outage.
    await pool.close(name);
    if (conditionOf(status.conditions, 'Ready')?.reason !== reason)
      events.record(cluster, { type: 'Warning', reason, message });
  }
  const observedGeneration = cluster.metadata.generation;
  status = {
    ...status,
    conditions: withCondition(status.conditions, { ...ready, observedGeneration }, clock.now()),
  };
  if (!sameJson(status, cluster.status))
    await client.updateStatus(MemberCluster, statusBody(cluster, status));
  return { requeueAfterMs: checkIntervalMs };
}

/** Returns the connection to a member that has just responded. Reconnects if its settings have changed. */
async function checkedMember(cluster: MemberCluster, context: Context): Promise<Member> {
  const { cache, clock, random, logger, pool, signal } = context;
  const {
    metadata: { name, uid },
    spec: { secretName, namespaces },
  } = cluster;
  const secret = cache(Secret).get({ namespace: systemNamespace, name: secretName });
  if (!secret)
    throw new MemberProblem('SecretNotFound', `Secret "${secretName}" not found in ${systemNamespace}`);
  const hubId = cache(Namespace).get(systemNamespace)?.metadata.uid ?? '';
  const settings = [uid, secret.metadata.uid, secret.metadata.resourceVersion, ...namespaces].join();
  const known = pool.opened(name, settings);
  if (known) return verifiedId(known.client, known.clusterId, hubId).then(() => known);
  await pool.close(name);
  const credentials = await memberCredentials(secret).catch((error: unknown) => {
    throw new MemberProblem('InvalidKubeconfig', `Secret "${secretName}": ${messageOf(error)}`);
  });
  const client = pool.connect(credentials);
  try {
    const clusterId = await verifiedId(client, cluster.status.clusterId, hubId);
    const type = (await client.raw(`/apis/${Job.apiVersion}`).catch(undefinedIfNotFound))
      ? 'Gantry'
      : 'Kubernetes';
    signal.throwIfAborted();
    return pool.open({ name, type, clusterId, hubId, namespaces, client, clock, random, logger }, settings);
  } catch (error) {
    client.close?.();
    throw error;
  }
}

async function verifiedId(client: Client, expected: string | undefined, hubId: string): Promise<string> {
  const { uid = '' } = (await client.get(Namespace, { name: systemNamespace })).metadata;
  if (uid === hubId)
    throw new MemberProblem(
      'WrongCluster',
      'the kubeconfig leads to the hub, which cannot be its own member',
    );
  if (expected !== undefined && uid !== expected)
    throw new MemberProblem(
      'WrongCluster',
      'the kubeconfig leads to another cluster than before; correct it, or remove the member and add it again',
    );
  return uid;
}

function problemOf(error: unknown, name: string): MemberProblem {
  if (error instanceof MemberProblem) return error;
  const remedy = `run 'gantry member add ${name}' again`;
  if (hasReason(error, 'Unauthorized'))
    return new MemberProblem(
      'CredentialsRejected',
      `the credentials have expired or were revoked (${error.message}); ${remedy}`,
    );
  if (hasReason(error, 'Forbidden'))
    return new MemberProblem('PermissionDenied', `${error.message}; ${remedy}`);
  return new MemberProblem('Unreachable', messageOf(error));
}
