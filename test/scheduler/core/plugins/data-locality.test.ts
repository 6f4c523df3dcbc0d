/** Tests that the scheduler prefers the nodes that hold replicas of a task's shared volumes. */
import { beforeEach, expect, it } from 'vitest';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../api/kinds/resources.ts';
import { provisionedByAnnotation } from '../../../../api/kinds/storage/volume-names.ts';
import { ClassIndex } from '../../../../scheduler/core/class-index.ts';
import { dataLocality } from '../../../../scheduler/core/plugins/data-locality.ts';
import { schedulingTask } from '../../../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, nodeOf, taskOf } from '../../core-cluster.ts';

let cluster: CoreCluster;
const mounts = { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] };

beforeEach(() => {
  cluster = new CoreCluster();
  for (const name of ['n1', 'n2', 'n3']) addNode(name, ['cephfs']);
});

function addNode(name: string, volumeTypes: string[]): void {
  const node = nodeOf(name, {});
  cluster.state.setNode({ ...node, status: { ...node.status, volumeTypes } });
}

function setClaim(replicas: string, provisioner = 'gantry.dev/shared'): void {
  const metadata = {
    namespace: 'default',
    name: 'data',
    uid: 'data',
    annotations: { 'gantry.dev/replicas': replicas },
  };
  const spec = { accessModes: ['ReadWriteMany'], volumeName: 'data' };
  cluster.state.claims.setClaim({ metadata, spec } as unknown as PersistentVolumeClaim);
  cluster.state.claims.setVolume({
    metadata: { name: 'data', annotations: { [provisionedByAnnotation]: provisioner } },
    spec: { ...spec, claimRef: metadata, cephfs: {} },
  } as unknown as PersistentVolume);
}

it('follows the replicas when they move, also with cached results', () => {
  const index = new ClassIndex(cluster.profile, cluster.state.snapshot);
  for (const node of ['n3', 'n2', 'n1']) {
    setClaim(`gone,${node}`);
    expect(cluster.answer(mounts)).toBe(node);
    expect(index.place(schedulingTask(taskOf('task', mounts)))?.node).toBe(node);
  }
});

it('explains its score', () => {
  setClaim('n1');
  const { snapshot } = cluster.state;
  const state = dataLocality.preScore(schedulingTask(taskOf('task', mounts)), snapshot)!;
  expect(dataLocality.explainScore(state, snapshot, snapshot.names.indexOf('n1'))).toBe(
    "this node holds replicas of 1 of the task's 1 shared volume",
  );
});

it('skips tasks without claims, and claims of other classes', () => {
  setClaim('n3', 'example.org/ceph');
  for (const options of [{}, mounts])
    expect(
      dataLocality.preScore(schedulingTask(taskOf('task', options)), cluster.state.snapshot),
    ).toBeUndefined();
});

it('says how to install Ceph if no node has it', () => {
  setClaim('n1');
  for (const name of ['n1', 'n2', 'n3']) addNode(name, ['nfs']);
  expect(cluster.answer(mounts)).toContain("run 'gantry storage install' there");
});
