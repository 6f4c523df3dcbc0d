/**
 * Enables shared storage by creating its settings, keys, permissions and StorageClass. The shared storage
 * controller then starts Ceph.
 *
 * Invariant: existing keys and the identity of an existing Ceph cluster are never replaced.
 */

import { randomUUID } from 'node:crypto';
import {
  ClusterRole,
  ClusterRoleBinding,
  ConfigMap,
  Node,
  Role,
  RoleBinding,
  Secret,
  ServiceAccount,
  StorageClass,
} from '../../api/kinds/resources.ts';
import {
  copies,
  settingsOf,
  sharedClassName,
  sharedProvisioner,
  sharedStorage,
} from '../../api/kinds/storage/shared-storage.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { isQuantity, wholeUnits } from '../../api/meta/quantity.ts';
import type { Client, Draft } from '../../client/client.ts';
import { createIfMissing } from '../../client/create-if-missing.ts';
import { configData, newKeyrings } from '../../controllers/storage/shared-storage/ceph-config.ts';
import { joinSecret } from '../../controllers/storage/shared-storage/jobs.ts';
import { exclusionReason, firstMonitors } from '../../controllers/storage/shared-storage/members.ts';
import {
  clusterRules,
  namespaceRules,
  roleName,
} from '../../controllers/storage/shared-storage/operator/permissions.ts';
import { retryOnConflict } from '../objects/conflict-retry.ts';

const defaultNodeSize = '20Gi';
const smallestNodeSize = '2Gi';

/** Throws ApiError BadRequest unless `size` is a valid amount of disk space for each node to contribute. */
export function checkNodeSize(size: string): void {
  if (isQuantity(size) && wholeUnits(size) >= wholeUnits(smallestNodeSize)) return;
  throw new ApiError(
    'BadRequest',
    `--node-size: ${JSON.stringify(size)} must be a quantity of at least ${smallestNodeSize}, such as 100Gi`,
  );
}

/** Returns why these nodes are too few for shared storage, or undefined if they suffice. */
function shortageOf(nodes: readonly Node[]): string | undefined {
  const count = firstMonitors(nodes).length;
  if (count === copies) return undefined;
  const reasons = nodes.flatMap((node) => {
    const reason = exclusionReason(node);
    return reason === undefined ? [] : [`\n  ${node.metadata.name} ${reason}`];
  });
  const hint =
    nodes.length < copies
      ? `; add nodes with 'gantry join', or start a local cluster with 'gantry up --nodes ${copies}'`
      : '';
  return `shared storage needs ${copies} nodes that can hold data, but the cluster has ${count}${hint}${reasons.slice(0, 10).join('')}`;
}

/** Idempotent. Throws ApiError Conflict, before changing anything, if the cluster cannot run shared storage. */
export async function enableSharedStorage(
  client: Client,
  { nodeSize }: { nodeSize?: string | undefined },
): Promise<void> {
  if (nodeSize !== undefined) checkNodeSize(nodeSize);
  const storageClass = await client.get(StorageClass, { name: sharedClassName }).catch(undefinedIfNotFound);
  if (storageClass && storageClass.provisioner !== sharedProvisioner)
    throw new ApiError(
      'Conflict',
      `StorageClass ${sharedClassName} already exists with the provisioner ${storageClass.provisioner}; delete it first`,
    );
  const readConfig = () => client.get(ConfigMap, sharedStorage).catch(undefinedIfNotFound);
  const exists = await retryOnConflict(readConfig, async (config) => {
    const settings = config && settingsOf(config);
    if (settings && nodeSize !== undefined)
      await client.update(ConfigMap, { ...config, data: configData({ ...settings, nodeSize }) });
    return settings !== undefined;
  });
  if (!exists) await createCluster(client, nodeSize ?? defaultNodeSize);
  await grantPermissions(client);
  await createIfMissing(client, StorageClass, {
    metadata: { name: sharedClassName },
    provisioner: sharedProvisioner,
    allowVolumeExpansion: true,
  });
}

async function createCluster(client: Client, nodeSize: string): Promise<void> {
  if (await client.get(Secret, sharedStorage).catch(undefinedIfNotFound))
    throw new ApiError(
      'Conflict',
      `Secret ${sharedStorage.namespace}/${sharedStorage.name} exists, but the ConfigMap of that name is missing; restore the ConfigMap, because it identifies the existing data`,
    );
  const { items: nodes } = await client.list(Node);
  const shortage = shortageOf(nodes);
  if (shortage !== undefined) throw new ApiError('Conflict', shortage);
  const data = configData({ fsid: randomUUID(), nodeSize, monitors: firstMonitors(nodes), isNew: true });
  const { admin, join } = newKeyrings();
  const secrets: Draft<Secret>[] = [
    { metadata: sharedStorage, stringData: { keyring: admin } },
    { metadata: joinSecret, stringData: { keyring: join } },
  ];
  const config: Draft<ConfigMap> = { metadata: sharedStorage, data };
  await createIfMissing(client, ServiceAccount, { metadata: sharedStorage });
  await client.transact([
    ...secrets.map((draft) => ({ verb: 'create' as const, resource: Secret, draft })),
    { verb: 'create', resource: ConfigMap, draft: config },
  ]);
}

async function grantPermissions(client: Client): Promise<void> {
  const name = roleName;
  const { namespace } = sharedStorage;
  const subjects = [{ kind: 'ServiceAccount' as const, ...sharedStorage }];
  await createIfMissing(client, ClusterRole, { metadata: { name }, rules: clusterRules });
  await createIfMissing(client, Role, { metadata: { name, namespace }, rules: namespaceRules });
  await createIfMissing(client, ClusterRoleBinding, {
    metadata: { name },
    subjects,
    roleRef: { kind: 'ClusterRole', name },
  });
  await createIfMissing(client, RoleBinding, {
    metadata: { name, namespace },
    subjects,
    roleRef: { kind: 'Role', name },
  });
}
