/** `gantry member add` and `gantry member remove`. */
import { existsSync } from 'node:fs';
import { notReadyReason } from '../../api/kinds/fleet/member-state.ts';
import { MemberCluster } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import type { Client } from '../../client/client.ts';
import { connect } from '../../client/http-client.ts';
import { isHttpsUrl } from '../../lib/https-url.ts';
import { parseDuration } from '../../lib/terminal/age.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { addMember, removeMember } from '../../operations/fleet/membership.ts';
import { waitForObject } from '../../operations/objects/object-wait.ts';
import type { CommandContext, CommandFunction } from '../command.ts';

interface MemberAccess {
  memberContext?: string;
  memberKubeconfig?: string;
}

interface AddOptions extends MemberAccess {
  namespaces?: string;
  region?: string;
  cost?: string;
  memberServer?: string;
  ttl: string;
}

const readyTimeoutMs = 30_000;

export const add: CommandFunction<AddOptions> = async (context, [name = ''], options) => {
  const { namespaces, region, cost, memberServer } = options;
  if (cost !== undefined && !/^\d+(\.\d+)?$/.test(cost))
    throw new UsageError(`--cost: expected a number such as 1.5, not "${cost}"`);
  if (memberServer !== undefined && !isHttpsUrl(memberServer))
    throw new UsageError('--member-server: expected an https URL');
  const tokenSeconds = Math.ceil(parseDuration(options.ttl, '--ttl') / 1000);
  const config = await memberConfig(context, options);
  if (!config) throw new UsageError('specify the member with --member-context or --member-kubeconfig');
  const { client } = await context.session();
  const member = connect(config);
  const { cluster, expirationTime } = await addMember(client, {
    name,
    member,
    address: { server: memberServer ?? config.server, ca: config.ca },
    settings: {
      namespaces: namespaces?.split(','),
      region,
      cost: cost === undefined ? undefined : Number(cost),
    },
    tokenSeconds,
  }).finally(() => member.close());
  context.io.out(
    `member ${name} is registered; repeat this command before its token expires at ${expirationTime}\n`,
  );
  await waitUntilReady(client, cluster, context);
  context.io.out(`member ${name} is ready\n`);
  return 0;
};

export const remove: CommandFunction<MemberAccess & { force?: boolean }> = async (
  context,
  [name = ''],
  options,
) => {
  const config = await memberConfig(context, options);
  const { client } = await context.session();
  const member = config && connect(config);
  await removeMember(client, { name, member, force: options.force === true }).finally(() => member?.close());
  const access = member
    ? "the hub's access is revoked"
    : "the hub's ServiceAccount remains in its kube-system namespace";
  context.io.out(`member ${name} is removed; ${access}\n`);
  return 0;
};

async function memberConfig(
  { kubeconfigFiles }: CommandContext,
  { memberContext, memberKubeconfig }: MemberAccess,
): Promise<ClusterConfig | undefined> {
  if (memberKubeconfig === undefined)
    return memberContext ? loadClusterConfig(kubeconfigFiles, memberContext) : undefined;
  if (!existsSync(memberKubeconfig))
    throw new UsageError(`--member-kubeconfig: ${memberKubeconfig} does not exist`);
  return loadClusterConfig([memberKubeconfig], memberContext);
}

async function waitUntilReady(
  client: Client,
  { metadata: key }: MemberCluster,
  { clock, signal }: CommandContext,
): Promise<void> {
  let problem: string | undefined;
  const isReady = (cluster: MemberCluster | undefined): boolean => {
    const { message, observedGeneration = 0 } = conditionOf(cluster?.status.conditions, 'Ready') ?? {};
    problem = message;
    return cluster !== undefined && !notReadyReason(cluster) && observedGeneration >= (key.generation ?? 0);
  };
  const options = { clock, signal, timeoutMs: readyTimeoutMs, waitingFor: `member ${key.name} to be ready` };
  await waitForObject(client, { resource: MemberCluster, key }, isReady, options).catch((error: unknown) => {
    throw problem && hasReason(error, 'Timeout')
      ? new ApiError('Timeout', `${error.message}: ${problem}`)
      : error;
  });
}
