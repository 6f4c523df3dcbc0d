/** Registers a member cluster with a hub, and removes it. Both operations can be repeated after an interruption. */
import { kubeconfigKey } from '../../api/kinds/fleet/member-kubeconfig.ts';
import { hubClusterRules, hubNamespaceRules } from '../../api/kinds/fleet/member-permissions.ts';
import { hubLabel } from '../../api/kinds/fleet/member-state.ts';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import { systemNamespace } from '../../api/kinds/names.ts';
import {
  ClusterRole,
  ClusterRoleBinding,
  Job,
  MemberCluster,
  Namespace,
  type Resource,
  RoleBinding,
  Secret,
  ServiceAccount,
} from '../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type KubeObject, keyOf, ownerReference } from '../../api/meta/object-meta.ts';
import { kubeconfigOf } from '../../client/access/kubeconfig-file.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { createIfMissing } from '../../client/create-if-missing.ts';

export interface AddMemberRequest {
  name: string;
  /** A client of the member's administrator. Its credentials are not stored. */
  member: Client;
  /** How the hub reaches the member. */
  address: { server: string; ca?: string | undefined };
  /** Settings that are unset keep their current values. */
  settings: Partial<Pick<MemberCluster['spec'], 'namespaces' | 'region' | 'cost'>>;
  tokenSeconds: number;
}

export async function addMember(
  hub: Client,
  request: AddMemberRequest,
): Promise<{ cluster: MemberCluster; expirationTime: string }> {
  const { name, member, address, tokenSeconds } = request;
  const [hubId, memberId] = await Promise.all([clusterIdOf(hub), clusterIdOf(member)]);
  if (hubId === memberId)
    throw new ApiError('BadRequest', 'the hub cannot be its own member; select the hub with --context');
  const { items } = await hub.list(MemberCluster);
  const known = items.find(({ metadata }) => metadata.name === name);
  const twin = items.find((each) => each !== known && each.status.clusterId === memberId);
  if (twin) throw new ApiError('AlreadyExists', `this cluster is already the member ${twin.metadata.name}`);
  requireSameCluster(known, memberId);
  const {
    namespaces = known?.spec.namespaces,
    region = known?.spec.region,
    cost = known?.spec.cost,
  } = request.settings;
  if (!namespaces)
    throw new ApiError('BadRequest', 'specify the namespaces that may use the member with --namespaces');
  if (namespaces.includes(systemNamespace))
    throw new ApiError(
      'BadRequest',
      `${systemNamespace} may not use a member, because jobs there could take control of it`,
    );
  const spec = { secretName: `member-${name}`, namespaces, region, cost };
  await apply(hub, MemberCluster, { metadata: { name }, spec, dryRun: true });
  await grantAccess(member, hubId, namespaces);
  const { token, expirationTimestamp } = await requestToken(member, hubId, tokenSeconds);
  const kubeconfig = JSON.stringify(kubeconfigOf(name, { ...address, token, namespace: systemNamespace }));
  const data = { [kubeconfigKey]: Buffer.from(kubeconfig).toString('base64') };
  const metadata = { namespace: systemNamespace, name: spec.secretName };
  // Write the Secret before the MemberCluster, so that the controller never finds it missing.
  await apply(hub, Secret, { metadata, data });
  const cluster = await apply(hub, MemberCluster, { metadata: { name }, spec });
  await hub.patch(Secret, metadata, {
    type: 'merge',
    body: { metadata: { ownerReferences: [ownerReference(cluster)] } },
  });
  return { cluster, expirationTime: expirationTimestamp };
}

/** Deletes the MemberCluster and, if `member` is given, revokes the hub's access. The member's workloads remain. */
export async function removeMember(
  hub: Client,
  { name, member, force }: { name: string; member?: Client | undefined; force: boolean },
): Promise<void> {
  const cluster = await hub.get(MemberCluster, { name });
  const active = (await hub.list(Job)).items.filter(
    (job) => job.status.dispatch?.cluster === name && !isFinished(job),
  );
  if (active[0] && !force)
    throw new ApiError(
      'Conflict',
      `member ${name} has unfinished jobs, such as ${keyOf(active[0])}; wait for them, delete them, or use --force to leave them there`,
    );
  if (member) {
    requireSameCluster(cluster, await clusterIdOf(member));
    const labelSelector = `${hubLabel}=${await clusterIdOf(hub)}`;
    for (const resource of [
      RoleBinding,
      ClusterRoleBinding,
      ClusterRole,
      ServiceAccount,
    ] as Resource<KubeObject>[])
      for (const { metadata } of (await member.list(resource, { labelSelector })).items)
        await member.delete(resource, metadata).catch(undefinedIfNotFound);
  }
  await hub.delete(MemberCluster, { name });
}

function requireSameCluster(known: MemberCluster | undefined, clusterId: string): void {
  if (known && (known.status.clusterId ?? clusterId) !== clusterId)
    throw new ApiError(
      'Conflict',
      `member ${known.metadata.name} is a different cluster; check --member-context and --member-kubeconfig`,
    );
}

async function clusterIdOf(client: Client): Promise<string> {
  return (await client.get(Namespace, { name: systemNamespace })).metadata.uid ?? '';
}

/** Names the hub's ServiceAccount in the member. The name has the hub's ID, because a member can have several hubs. */
function accountName(hubId: string): string {
  return `gantry-hub-${hubId.slice(0, 8)}`;
}

async function grantAccess(member: Client, hubId: string, namespaces: readonly string[]): Promise<void> {
  const name = accountName(hubId);
  const labels = { [hubLabel]: hubId };
  const workloadRole = `${name}-workloads`;
  const binding = (role: string): object => ({
    subjects: [{ kind: ServiceAccount.kind, namespace: systemNamespace, name }],
    roleRef: { apiGroup: ClusterRole.group, kind: ClusterRole.kind, name: role },
  });
  await apply(member, ServiceAccount, { metadata: { namespace: systemNamespace, name, labels } });
  await apply(member, ClusterRole, { metadata: { name, labels }, rules: hubClusterRules });
  await apply(member, ClusterRole, { metadata: { name: workloadRole, labels }, rules: hubNamespaceRules });
  await apply(member, ClusterRoleBinding, { metadata: { name, labels }, ...binding(name) });
  for (const namespace of namespaces) {
    await createIfMissing(member, Namespace, { metadata: { name: namespace } });
    await apply(member, RoleBinding, { metadata: { namespace, name, labels }, ...binding(workloadRole) });
  }
  for (const { metadata } of (await member.list(RoleBinding, { labelSelector: `${hubLabel}=${hubId}` }))
    .items)
    if (!namespaces.includes(metadata.namespace ?? '')) await member.delete(RoleBinding, metadata);
}

interface Token {
  token: string;
  expirationTimestamp: string;
}

async function requestToken(member: Client, hubId: string, expirationSeconds: number): Promise<Token> {
  const path = `/api/v1/namespaces/${systemNamespace}/serviceaccounts/${accountName(hubId)}/token`;
  const body = { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: { expirationSeconds } };
  return ((await member.raw(path, { method: 'POST', body })) as { status: Token }).status;
}

interface Applied {
  metadata: ObjectKey & { labels?: Record<string, string> };
  dryRun?: boolean;
  [field: string]: unknown;
}

function apply<T extends KubeObject>(
  client: Client,
  resource: Resource<T>,
  { dryRun, ...object }: Applied,
): Promise<T> {
  const body = { apiVersion: resource.apiVersion, kind: resource.kind, ...object };
  return client.patch(
    resource,
    object.metadata,
    { type: 'apply', body, fieldManager: 'gantry-member', force: true },
    { dryRun },
  );
}
