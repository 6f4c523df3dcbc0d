/** Reads member clusters and their workloads through the hub, which authorizes each request as the user. */
import { fleetDeploymentLabel } from '../../api/kinds/fleet/deployment-state.ts';
import { readableResources } from '../../api/kinds/fleet/member-permissions.ts';
import { clustersPath } from '../../api/kinds/fleet/member-state.ts';
import { healthOf, type Related, relatedIn, worstFirst } from '../../api/kinds/health/health.ts';
import { FleetDeployment, Job, MemberCluster, type Resource } from '../../api/kinds/resources.ts';
import { jobOwnerKinds } from '../../api/kinds/resources-by-trait.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import type { AnyObject, KubeObject, ObjectList } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { collectionPath, withQuery } from '../../client/resource-path.ts';
import { listMembers } from '../../operations/fleet/member-client.ts';
import type { ClusterRow, MemberWorkload, MemberWorkloads } from '../protocol/clusters.ts';
import { typeOf, workloadTypes } from '../protocol/kinds.ts';
import { progressOf, workloadKindText } from '../protocol/workloads.ts';
import { isBackingJob } from './live/list-page.ts';

/** The workloads that a hub may read in a member cluster of any type. */
const kubernetesKinds = jobOwnerKinds.filter(
  (kind) => workloadTypes.includes(typeOf(kind)) && readableResources.get(kind.group)?.includes(kind.plural),
);
const maxListed = 500;
const maxRows = 50;

export async function clusterRows(client: Client, namespace: string | undefined): Promise<ClusterRow[]> {
  const [members, objects] = await Promise.all([
    listMembers(client, namespace),
    client.list(MemberCluster).catch(undefinedIf('Forbidden')),
  ]);
  return members.map((member) => {
    const object = objects?.items.find(({ metadata }) => metadata.name === member.name);
    if (!object) return member;
    const { nodes, allocatable, requested, conditions } = object.status;
    const { message } = conditionOf(conditions, 'Ready') ?? {};
    return { ...member, details: { cost: object.spec.cost, message, nodes, allocatable, requested } };
  });
}

export async function memberWorkloads(
  client: Client,
  { name, namespace, nowMs }: { name: string; namespace: string | undefined; nowMs: number },
): Promise<MemberWorkloads> {
  const member = (await listMembers(client, namespace)).find((each) => each.name === name);
  if (!member) throw new ApiError('NotFound', `member cluster "${name}" not found`);
  const kinds = member.type === 'Gantry' ? [...kubernetesKinds, Job] : kubernetesKinds;
  const lists: Listed[] = [];
  for (const each of member.namespaces)
    lists.push(...(await Promise.all(kinds.map((kind) => listIn(client, kind, { name, namespace: each })))));
  const objects = lists.flatMap(({ items }) => items);
  const related = relatedIn(objects, nowMs);
  const rows = objects.filter((object) => !isBackingJob(object)).map((object) => rowOf(object, related));
  rows.sort((left, right) => (left.health && right.health ? worstFirst(left.health, right.health) : 0));
  const notes = lists.flatMap(({ note }) => note ?? []);
  if (rows.length > maxRows)
    notes.push(`Showing ${maxRows} of ${rows.length} workloads, those with problems first.`);
  return { rows: rows.slice(0, maxRows), notes };
}

interface Listed {
  items: AnyObject[];
  note?: string;
}

async function listIn(
  client: Client,
  resource: Resource<KubeObject>,
  { name, namespace }: { name: string; namespace: string },
): Promise<Listed> {
  const path = withQuery(`${clustersPath}/${name}${collectionPath(resource, namespace)}`, {
    limit: maxListed,
  });
  const list = (await client.raw(path).catch(undefinedIf('Forbidden'))) as ObjectList<AnyObject> | undefined;
  const what = `${typeOf(resource)} in ${namespace}`;
  if (!list) return { items: [], note: `You do not have permission to list ${what}.` };
  // Kubernetes omits the type from the items of a list.
  const items = list.items.map((item) => ({ ...item, apiVersion: resource.apiVersion, kind: resource.kind }));
  return list.metadata.continue
    ? { items, note: `Only the first ${items.length} ${what} were read.` }
    : { items };
}

function rowOf(object: AnyObject, related: Related): MemberWorkload {
  const { namespace, name, labels, creationTimestamp: created } = object.metadata;
  const owner =
    labels?.[fleetDeploymentLabel] === name ? { kind: FleetDeployment.kind, namespace, name } : undefined;
  return {
    namespace,
    name,
    created,
    owner,
    kind: workloadKindText(object),
    health: healthOf(object, related),
    ...progressOf(object),
  };
}
