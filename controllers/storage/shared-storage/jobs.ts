/**
 * Defines the jobs that run Ceph, and the local volume in which each node keeps Ceph's data. Each job runs on one
 * node, and has the type PerNode so that a drain leaves it running. A job is created once and never updated, so
 * that administrators can customize it. Pure functions.
 */

import { apiAccessPath } from '../../../api/kinds/names.ts';
import type { Job, Node, PersistentVolume } from '../../../api/kinds/resources.ts';
import {
  type Monitor,
  roleLabel,
  type SharedSettings,
  sharedStorage,
  storePrefix,
} from '../../../api/kinds/storage/shared-storage.ts';
import { affinityTo } from '../../../api/kinds/storage/volume-names.ts';
import { wholeUnits } from '../../../api/meta/quantity.ts';
import type { Draft } from '../../../client/client.ts';
import { escapeVariables } from '../../toolkit/escape-variables.ts';
import { monitorAddress } from './ceph-config.ts';
import { dataScript, managerScript, metadataScript, monitorScript } from './daemon-scripts.ts';
import { shortName } from './members.ts';

const { namespace } = sharedStorage;
/** The Secret with the key that lets a node add its disk. */
export const joinSecret = { namespace, name: 'shared-storage-join' };
/** The prefix of node names in Ceph's CRUSH map. It avoids collisions with built-in names such as `default`. */
export const crushHostPrefix = 'node-';

type TaskSpecDraft = NonNullable<NonNullable<NonNullable<Draft<Job>['spec']>['template']>['spec']>;
type ContainerDraft = NonNullable<TaskSpecDraft['containers']>[number];

export const storeName = (node: string): string => `${storePrefix}${shortName(node)}`;

export function storeVolume({ metadata, status }: Node, size: string): Draft<PersistentVolume> {
  const name = storeName(metadata.name);
  return {
    metadata: { name, labels: { [roleLabel]: 'store' } },
    spec: {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: size },
      local: { path: `${status.volumeDirectory}/${name}` },
      nodeAffinity: affinityTo(metadata.name),
      // Reserve the volume for a claim that does not exist, and that no tenant can create.
      claimRef: { namespace, name },
      persistentVolumeReclaimPolicy: 'Retain',
    },
  };
}

/** Returns the job that stores data on the node, in a Ceph OSD. */
export function dataJob(node: string, { fsid, nodeSize }: SharedSettings): Draft<Job> {
  const env = { FSID: fsid, BYTES: `${wholeUnits(nodeSize)}`, CRUSH_HOST: `${crushHostPrefix}${node}` };
  return job(
    { name: `shared-data-${shortName(node)}`, role: 'data', node, secret: joinSecret.name },
    {
      automountServiceAccountToken: false,
      containers: [daemon('osd', { script: dataScript, env, cpu: '500m', memory: '512Mi' })],
    },
  );
}

/** Returns the job that runs a monitor, a manager, a metadata server and the operator on the node. */
export function monitorJob(monitor: Monitor, { fsid }: SharedSettings): Draft<Job> {
  const { id, node } = monitor;
  const env = { FSID: fsid, ID: id, MONITOR_ADDRESS: monitorAddress(monitor) };
  return job(
    { name: `shared-monitor-${id.replace(/^node-/, '')}`, role: 'monitor', node, secret: sharedStorage.name },
    {
      serviceAccountName: sharedStorage.name,
      containers: [
        { ...container('operator', { env: {}, memory: '64Mi' }), command: ['gantry-storage'] },
        daemon('mon', { script: monitorScript, env, memory: '128Mi' }),
        daemon('mgr', { script: managerScript, env, memory: '192Mi' }),
        daemon('mds', { script: metadataScript, env, cpu: '200m', memory: '128Mi' }),
      ],
    },
  );
}

function job(
  { name, role, node, secret }: { name: string; role: string; node: string; secret: string },
  spec: TaskSpecDraft,
): Draft<Job> {
  const labels = { [roleLabel]: role };
  // Select the node by name. Any node could set its hostname label to match, and would then get the keys.
  const matchFields = [{ key: 'metadata.name' as const, operator: 'In' as const, values: [node] }];
  return {
    metadata: { name, namespace, labels },
    spec: {
      type: 'PerNode',
      priorityClassName: 'system-node-critical',
      template: {
        metadata: { labels },
        spec: {
          ...spec,
          hostNetwork: true,
          affinity: {
            nodeAffinity: {
              requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchFields }] },
            },
          },
          tolerations: [{ operator: 'Exists' }],
          volumes: [
            { name: 'config', configMap: { name: sharedStorage.name } },
            { name: 'keys', secret: { secretName: secret, defaultMode: 0o400 } },
            { name: 'store', persistentVolume: { name: storeName(node) } },
            { name: 'nothing', emptyDir: {} },
          ],
        },
      },
    },
  };
}

interface ContainerSettings {
  env: Record<string, string>;
  /** The CPU request, which sets the daemon's share of a busy node. A starved daemon delays every task's I/O. */
  cpu?: string;
  memory: string;
}

const configMounts = [
  { name: 'config', mountPath: '/config' },
  { name: 'keys', mountPath: '/keys' },
];

function container(name: string, { env, cpu = '50m', memory }: ContainerSettings): ContainerDraft {
  const all = { ...env, CEPH_CONF: '/config/ceph.conf', CEPH_ARGS: '--keyring /keys/keyring' };
  return {
    name,
    env: [
      ...Object.entries(all).map(([name, value]) => ({ name, value })),
      { name: 'ADDRESS', valueFrom: { fieldRef: { fieldPath: 'status.hostIP' } } },
    ],
    resources: { requests: { cpu, memory } },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    terminationMessagePolicy: 'FallbackToLogsOnError',
    volumeMounts: configMounts,
  };
}

function daemon(
  name: string,
  { script, ...settings }: ContainerSettings & { script: string },
): ContainerDraft {
  return {
    ...container(name, settings),
    command: ['sh', '-euc', escapeVariables(script)],
    volumeMounts: [
      ...configMounts,
      { name: 'store', mountPath: '/store' },
      // The daemons accept connections from any task, so they must not see the service account token.
      { name: 'nothing', mountPath: apiAccessPath, readOnly: true },
    ],
  };
}
