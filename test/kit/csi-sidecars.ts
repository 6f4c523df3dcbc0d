/**
 * Stand-ins for a CSI driver's controller sidecars. Each makes the API requests that the Kubernetes CSI
 * documentation describes for the real one, and acts on the directories of csi-driver.ts instead of calling a
 * controller plugin.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import {
  CSINode,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
  VolumeAttachment,
} from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';

export interface Sidecar {
  client: Client;
  driver: string;
  backend: string;
}

/** external-provisioner: creates a volume in the topology of the selected node, and deletes released ones. */
export async function provision({ client, driver, backend }: Sidecar): Promise<void> {
  const volumes = (await client.list(PersistentVolume)).items;
  for (const { metadata, spec } of (await client.list(PersistentVolumeClaim)).items) {
    const { namespace, name, uid, annotations = {} } = metadata;
    const handle = `pvc-${uid}`;
    if (annotations['volume.kubernetes.io/storage-provisioner'] !== driver) continue;
    if (spec.volumeName || volumes.some((volume) => volume.metadata.name === handle)) continue;
    const { reclaimPolicy, mountOptions } = await client.get(StorageClass, { name: spec.storageClassName! });
    const node = annotations['volume.kubernetes.io/selected-node'];
    const matchExpressions = node ? await topologyOf(client, { driver, node }) : [];
    mkdirSync(join(backend, handle), { recursive: true });
    await client.create(PersistentVolume, {
      metadata: { name: handle, annotations: { 'pv.kubernetes.io/provisioned-by': driver } },
      spec: {
        accessModes: spec.accessModes,
        capacity: spec.resources.requests,
        storageClassName: spec.storageClassName,
        persistentVolumeReclaimPolicy: reclaimPolicy,
        mountOptions,
        claimRef: { kind: 'PersistentVolumeClaim', namespace, name, uid },
        csi: { driver, volumeHandle: handle, fsType: 'ext4' },
        ...(matchExpressions.length > 0
          ? { nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } } }
          : {}),
      },
    });
  }
  const { items: attachments } = await client.list(VolumeAttachment);
  for (const { metadata, spec, status } of volumes) {
    if (status.phase !== 'Released' || spec.persistentVolumeReclaimPolicy !== 'Delete') continue;
    if (attachments.some((each) => each.spec.source.persistentVolumeName === metadata.name)) continue;
    rmSync(join(backend, metadata.name), { recursive: true, force: true });
    await client.delete(PersistentVolume, { name: metadata.name });
  }
}

async function topologyOf(client: Client, { driver, node: name }: { driver: string; node: string }) {
  const { topologyKeys = [] } = await driverOn(client, { driver, node: name });
  const { labels = {} } = (await client.get(Node, { name })).metadata;
  return topologyKeys.map((key) => ({ key, operator: 'In' as const, values: [labels[key]!] }));
}

async function driverOn(client: Client, { driver, node }: { driver: string; node: string }) {
  const found = (await client.get(CSINode, { name: node })).spec.drivers.find(({ name }) => name === driver);
  if (!found) throw new Error(`CSINode ${node} does not list ${driver}`);
  return found;
}

/** external-attacher: attaches volumes, and holds each VolumeAttachment with a finalizer until it is detached. */
export async function attach({ client, driver }: Omit<Sidecar, 'backend'>): Promise<void> {
  for (const { metadata, spec, status } of (await client.list(VolumeAttachment)).items) {
    const key = { name: metadata.name };
    if (spec.attacher !== driver) continue;
    if (metadata.deletionTimestamp) {
      await client.patch(VolumeAttachment, key, { type: 'merge', body: { metadata: { finalizers: null } } });
    } else if (!status?.attached) {
      const finalizers = [`external-attacher/${driver.replaceAll('.', '-')}`];
      await client.patch(VolumeAttachment, key, { type: 'merge', body: { metadata: { finalizers } } });
      const { nodeID } = await driverOn(client, { driver, node: spec.nodeName });
      const body = { status: { attached: true, attachmentMetadata: { device: `/dev/${nodeID}` } } };
      await client.patch(VolumeAttachment, key, { type: 'merge', body }, { subresource: 'status' });
    }
  }
}

/** external-resizer: grows the volume, and leaves its file system to the node. */
export async function resize({ client }: Pick<Sidecar, 'client'>): Promise<void> {
  for (const { metadata, spec } of (await client.list(PersistentVolumeClaim)).items) {
    if (!spec.volumeName) continue;
    const [volumeKey, capacity] = [{ name: spec.volumeName }, spec.resources.requests];
    if ((await client.get(PersistentVolume, volumeKey)).spec.capacity['storage'] === capacity['storage'])
      continue;
    const report = (type: string, storage: string) => {
      const conditions = [{ type, status: 'True', lastProbeTime: null }];
      const status = { conditions, allocatedResources: capacity, allocatedResourceStatuses: { storage } };
      const patch = { type: 'strategic', body: { status } } as const;
      return client.patch(PersistentVolumeClaim, metadata, patch, { subresource: 'status' });
    };
    await report('Resizing', 'ControllerResizeInProgress');
    await client.patch(PersistentVolume, volumeKey, { type: 'strategic', body: { spec: { capacity } } });
    await report('FileSystemResizePending', 'NodeResizePending');
  }
}
