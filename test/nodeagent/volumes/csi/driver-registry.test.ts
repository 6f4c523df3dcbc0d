/** Tests the registration of CSI drivers over real gRPC, against the real API server. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { CSINode, Node } from '../../../../api/kinds/resources.ts';
import { type CsiDriver, csiError } from '../../../kit/csi-driver.ts';
import { eventually } from '../../../kit/eventually.ts';
import { linux, needs } from '../../../kit/prerequisites.ts';
import { CsiCluster, type CsiNode } from './csi-cluster.ts';

describe('a CSI driver', needs(linux), () => {
  let cluster: CsiCluster;
  let node: CsiNode;
  beforeEach(async () => {
    cluster = await CsiCluster.start();
    node = await cluster.addAgent('n1');
  });
  afterEach(() => cluster.stop());

  const key = { name: 'n1' };
  const listed = async () => (await cluster.client.get(CSINode, key)).spec.drivers;
  const outcome = (driver: CsiDriver) =>
    eventually('the registrar is notified', () => driver.requests('NotifyRegistrationStatus')[0]);
  const label = (labels: object) =>
    cluster.client.patch(Node, key, { type: 'merge', body: { metadata: { labels } } });

  it('is published with its node ID, topology and limit, and withdrawn when it stops', async () => {
    const topology = { 'topology.disks.test/zone': 'a' };
    const driver = await cluster.driver(node, { topology, maxVolumes: 3 }).start();
    expect(await outcome(driver)).toEqual({ pluginRegistered: true });
    expect(await listed()).toEqual([
      { name: 'disks.test', nodeID: 'id-n1', topologyKeys: Object.keys(topology), allocatable: { count: 3 } },
    ]);
    const { metadata } = await cluster.client.get(Node, key);
    expect(metadata.labels).toMatchObject(topology);
    expect(metadata.annotations).toEqual({ 'csi.volume.kubernetes.io/nodeid': '{"disks.test":"id-n1"}' });
    expect((await cluster.client.get(CSINode, key)).metadata.ownerReferences).toMatchObject([
      { uid: metadata.uid },
    ]);
    expect(node.csi.drivers.volumeLimits()).toEqual([{ type: 'csi/disks.test', count: 3 }]);

    driver.stop();
    await eventually('the driver is withdrawn', () => node.mounts.types.length === 0);
    expect(await listed()).toEqual([]);
    expect((await cluster.client.get(Node, key)).metadata.annotations ?? {}).toEqual({});
    await driver.start();
    await node.untilRegistered();
  });

  it('stays in the CSINode while the agent restarts, unless it stops meanwhile', async () => {
    const driver = await cluster.driver(node).start();
    await outcome(driver);
    const before = await cluster.client.get(CSINode, key);
    await node.stop();
    await node.start();
    await node.untilRegistered();
    expect(await cluster.client.get(CSINode, key)).toEqual(before);
    await node.stop();
    driver.stop();
    await node.start();
    await eventually('the driver is withdrawn', async () => (await listed()).length === 0);
  });

  it.each([
    [{ info: { type: 'DRAPlugin' } }, 'type "DRAPlugin" is not supported'],
    [{ info: { name: 'a/b' } }, 'its name must have 1 to 63 letters'],
    [{ info: { supportedVersions: ['0.3.0'] } }, 'needs CSI 1.x, but the driver supports 0.3.0'],
    [
      { info: { endpoint: '/var/lib/kubelet/plugins/missing.sock' } },
      "nothing listens on the driver's socket",
    ],
    [{ nodeId: '' }, 'NodeGetInfo returned no node ID'],
    [{ topology: { 'topology.disks.test/zone': 'not valid' } }, 'invalid topology'],
    [{ topology: { rack: 'b' } }, 'reports the topology rack=b, but the node has the label rack=a'],
  ])('is refused with a reason: %j', async (options, reason) => {
    await label({ rack: 'a' });
    const { pluginRegistered = false, error } = await outcome(await cluster.driver(node, options).start());
    expect([pluginRegistered, error]).toEqual([false, expect.stringContaining(reason)]);
    expect(node.events[0]).toBe(`PluginRegistrationFailed: ${error}`);
    expect(node.mounts.types).toEqual([]);
  });

  it('registers once an administrator has set a label that the node may not set', async () => {
    const driver = await cluster.driver(node, { topology: { 'disks.test/room': '1' } }).start();
    expect((await outcome(driver)).error).toContain("run 'gantry label node n1 disks.test/room=1'");
    await label({ 'disks.test/room': '1' });
    await node.untilRegistered();
  });

  it('is retried after an error, and is not delayed by another that hangs', async () => {
    const hung = cluster.driver(node, { name: 'hung.test' });
    hung.before = () => new Promise(() => {});
    await hung.start();
    await eventually('the agent has called it', () => hung.calls.length > 0);
    const driver = cluster.driver(node);
    driver.before = (name) => {
      if (name === 'NodeGetInfo' && driver.requests(name).length === 1) throw csiError('INTERNAL', 'not yet');
    };
    await driver.start();
    await node.untilRegistered();
    expect(await listed()).toMatchObject([{ name: 'disks.test' }]);
  });
});
