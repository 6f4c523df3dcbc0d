/**
 * A fixture with the real API server, scheduler, volume controllers and garbage collector on a virtual clock. The
 * nodes n1 and n2 support every volume type, and the node `old` supports none, like an earlier release.
 */
import {
  Event,
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../../api/kinds/resources.ts';
import type { Client } from '../../../../client/client.ts';
import type { TestTaskOptions } from '../../../scheduler/core-cluster.ts';
import { SchedulerCluster } from '../../../scheduler/scheduler-cluster.ts';
import { ControlPlane } from '../../control-plane.ts';

const controllers = ['claims', 'volumes', 'ephemeral-volumes', 'shared-directories', 'garbage-collector'];

export class VolumeCluster {
  readonly cell: SchedulerCluster;
  readonly plane: ControlPlane;
  readonly client: Client;

  private constructor(cell: SchedulerCluster) {
    this.cell = cell;
    this.plane = ControlPlane.around(cell.cluster);
    this.client = cell.cluster.client;
  }

  static async open(): Promise<VolumeCluster> {
    const cluster = new VolumeCluster(await SchedulerCluster.open());
    const allocatable = { cpu: '4', pods: '10', 'ephemeral-storage': '60Gi' };
    for (const name of ['n1', 'n2', 'old'])
      await cluster.cell.createNode(name, {
        allocatable,
        provisionsVolumes: true,
        labels: { 'kubernetes.io/hostname': name },
        ...(name === 'old' ? {} : { volumeTypes: ['ephemeral', 'hostPath', 'image', 'local', 'nfs'] }),
      });
    cluster.startControllers();
    cluster.cell.startScheduler();
    return cluster;
  }

  startControllers(wrap?: (client: Client) => Client): void {
    const isChosen = (name: string): boolean => controllers.includes(name);
    this.plane.startControllers(wrap, { clock: this.cell.cluster.clock, isChosen });
  }

  async close(): Promise<void> {
    await this.plane.stopControllers();
    await this.cell.close();
  }

  until<T>(condition: () => T | Promise<T>): Promise<NonNullable<T>> {
    return this.cell.cluster.until(condition, { stepMs: 100, limitMs: 120_000 });
  }

  async createClass(name: string, fields: Partial<StorageClass> & { provisioner: string }): Promise<void> {
    await this.client.create(StorageClass, { ...fields, metadata: { name } });
  }

  async createClaim(name: string, spec: Partial<PersistentVolumeClaim['spec']> = {}): Promise<void> {
    await this.client.create(PersistentVolumeClaim, {
      metadata: { namespace: 'default', name },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '2Gi' } }, ...spec },
    });
  }

  /** Creates a task that mounts the claims, and that may be restricted to one node. */
  createTask(name: string, claims: readonly string[], node?: string): Promise<void> {
    const volumes = claims.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } }));
    const options: TestTaskOptions = {
      volumes,
      ...(node ? { nodeSelector: { 'kubernetes.io/hostname': node } } : {}),
    };
    return this.cell.createTask(name, options);
  }

  claim(name: string): Promise<PersistentVolumeClaim> {
    return this.client.get(PersistentVolumeClaim, { namespace: 'default', name });
  }

  async volumes(): Promise<PersistentVolume[]> {
    return (await this.client.list(PersistentVolume)).items;
  }

  /** Returns the name of the claim's volume. */
  untilBound(name: string): Promise<string> {
    return this.until(async () => {
      const { spec, status } = await this.claim(name);
      return status.phase === 'Bound' ? spec.volumeName : undefined;
    });
  }

  /** Returns the name of the task's node. */
  untilScheduled(name: string): Promise<string> {
    return this.until(() => this.cell.nodeOfTask(name));
  }

  async untilEvent(text: string): Promise<void> {
    await this.until(async () =>
      (await this.client.list(Event)).items.some(({ message }) => message?.includes(text)),
    );
  }

  async untilPending(name: string, text: string): Promise<void> {
    await this.until(async () => {
      const { conditions = [] } = (await this.cell.task(name)).status;
      return conditions.some(({ message }) => message?.includes(text));
    });
  }
}
