/**
 * The fixture for tests of clones and snapshots: the real API server, scheduler and volume controllers on a
 * virtual clock. The test reports the outcome of data tasks, as a node agent does.
 */
import {
  Namespace,
  PersistentVolume,
  PersistentVolumeClaim,
  RoleBinding,
  Task,
} from '../../../../../api/kinds/resources.ts';
import { populatedCondition } from '../../../../../api/kinds/storage/data-source.ts';
import { selectedNodeAnnotation } from '../../../../../api/kinds/storage/volume-names.ts';
import { type Condition, conditionOf } from '../../../../../api/meta/conditions.ts';
import { timestamp } from '../../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../../client/client.ts';
import { SchedulerCluster } from '../../../../scheduler/scheduler-cluster.ts';
import { ControlPlane } from '../../../control-plane.ts';

interface ClaimOptions {
  namespace?: string;
  storage?: string;
  annotations?: Record<string, string>;
  spec?: Partial<PersistentVolumeClaim['spec']>;
}

export class FillCluster {
  readonly cell: SchedulerCluster;
  readonly plane: ControlPlane;
  readonly client: Client;

  private constructor(cell: SchedulerCluster) {
    this.cell = cell;
    this.plane = ControlPlane.around(cell.cluster);
    this.client = cell.cluster.client;
  }

  static async open(): Promise<FillCluster> {
    const cluster = new FillCluster(await SchedulerCluster.open());
    const allocatable = { cpu: '4', pods: '10', 'ephemeral-storage': '6Gi' };
    for (const name of ['n1', 'n2'])
      await cluster.cell.createNode(name, {
        allocatable,
        provisionsVolumes: true,
        volumeTypes: ['nfs', 'encrypted'],
      });
    cluster.startControllers();
    return cluster;
  }

  startControllers(wrap?: (client: Client) => Client): void {
    const isChosen = (name: string): boolean => /^(claims|volumes|populate.*|volume-snapshot.*)$/.test(name);
    this.plane.startControllers(wrap, { clock: this.cell.cluster.clock, isChosen });
  }

  async close(): Promise<void> {
    await this.plane.stopControllers();
    await this.cell.close();
  }

  until<T>(condition: () => T | Promise<T>): Promise<NonNullable<T>> {
    return this.cell.cluster.until(condition);
  }

  /** Creates a namespace, and returns the client of a user who has the role `edit` there and nowhere else. */
  async tenant(namespace: string): Promise<Client> {
    await this.client.create(Namespace, { metadata: { name: namespace } });
    const apiGroup = 'rbac.authorization.k8s.io';
    await this.client.create(RoleBinding, {
      metadata: { namespace, name: 'edit' },
      roleRef: { apiGroup, kind: 'ClusterRole', name: 'edit' },
      subjects: [{ apiGroup, kind: 'User', name: namespace }],
    });
    return this.cell.cluster.clientAs({ name: namespace, groups: ['system:authenticated'] });
  }

  createClaim(
    name: string,
    options: ClaimOptions = {},
    client = this.client,
  ): Promise<PersistentVolumeClaim> {
    const { namespace = 'default', storage = '1Gi', annotations = {}, spec } = options;
    return client.create(PersistentVolumeClaim, {
      metadata: { namespace, name, annotations },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } }, ...spec },
    });
  }

  /** Creates a claim whose volume is on n2, and returns the volume's name. */
  async boundClaim(name: string, options: ClaimOptions = {}): Promise<string> {
    await this.createClaim(name, { ...options, annotations: { [selectedNodeAnnotation]: 'n2' } });
    return this.untilBound(name, options.namespace);
  }

  claim(name: string, namespace = 'default'): Promise<PersistentVolumeClaim> {
    return this.client.get(PersistentVolumeClaim, { namespace, name });
  }

  untilBound(name: string, namespace = 'default'): Promise<string> {
    return this.until(async () => {
      const { spec, status } = await this.claim(name, namespace);
      return status.phase === 'Bound' ? spec.volumeName : undefined;
    });
  }

  untilReason(name: string, reason: string, namespace = 'default'): Promise<Condition> {
    return this.until(async () => {
      const condition = conditionOf(
        (await this.claim(name, namespace)).status.conditions,
        populatedCondition,
      );
      return condition?.reason === reason ? condition : undefined;
    });
  }

  async volumes(): Promise<PersistentVolume[]> {
    return (await this.client.list(PersistentVolume)).items;
  }

  async dataTasks(): Promise<Task[]> {
    return (await this.client.list(Task, { namespace: 'kube-system' })).items;
  }

  untilDataTask(): Promise<Task> {
    return this.until(async () => (await this.dataTasks()).find(({ status }) => status.phase === 'Pending'));
  }

  async finish(
    { metadata: { name } }: Task,
    phase: 'Succeeded' | 'Failed' | 'Unknown',
    message = '',
  ): Promise<void> {
    const body = { status: { phase, message, finishTime: timestamp(this.cell.cluster.clock.now()) } };
    await this.client.patch(
      Task,
      { namespace: 'kube-system', name },
      { type: 'merge', body },
      { subresource: 'status' },
    );
  }
}
