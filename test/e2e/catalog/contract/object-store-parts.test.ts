// @module-tag release
/** The steps that only the template object-store has. With the shared ones, they would exceed the time of a shard. */
import { describe, expect } from 'vitest';
import { eventuallyPasses } from '../../../kit/eventually.ts';
import { needs, root } from '../../../kit/prerequisites.ts';
import { engines, imageNameOf, seaweedfs } from '../images.ts';
import { contractSteps } from './contract.ts';
import { adapter, exportIndex, prelude } from './object-store-adapter.ts';

describe('the parts of object-store', needs(root, seaweedfs, engines), () => {
  const step = contractSteps(adapter);

  step('runs the versions of etcd and Node.js that the template names', async ({ gantry }) => {
    for (const [parameter, command] of [
      ['etcdImage', 'etcd -- /usr/local/bin/etcd'],
      ['helperImage', 'helper -- node'],
    ]) {
      const [version] = /\d+\.\d+\.\d+/.exec(await gantry(`exec db-index-0 -c ${command} --version`))!;
      expect(imageNameOf('object-store', parameter)).toContain(version);
    }
  });

  step('has no key, credential or content in its volumes, and syncs its writes', async (rig) => {
    // An object's metadata is in the same value of the index as the keys of its chunks.
    await rig.client.run(
      `${prelude}echo hidden-content | put visible-name -H 'x-amz-meta-note: hidden-note'`,
    );
    await exportIndex(rig);
    const secrets = await Promise.all(
      ['password', 'key', 'signing'].map(async (name) =>
        atob(await rig.gantry(`get secret/db-${name} -o jsonpath={.data.db-${name}}`)),
      ),
    );
    const pattern = ['visible-name', 'hidden-[a-z]*', 'sse_kek', ...secrets].join('|');
    const found = (task: string, script: string): Promise<string> =>
      rig.gantry(`exec ${task} -- sh -c`, `${script} | strings | grep -oE '${pattern}' | sort -u`);
    expect(await found('db-index-1 -c master', 'cat /data/etcd/member/snap/db')).toBe('visible-name');
    const decoded =
      'for word in $(zcat /data/*.gz | grep $(printf /buckets/ledger\\\\000vi | base64)); do echo $word | base64 -d; done';
    expect(await found('db-maintenance-0', decoded)).toBe('visible-name');
    for (const server of ['db-0', 'db-1', 'db-2']) {
      expect(await found(server, 'cat /data/synced/*')).toBe('');
      const attributes = await rig.gantry(`exec ${server} -- lsattr /data/synced`);
      for (const line of attributes.split('\n')) expect(line).toMatch(/^\S*S/);
    }
  });

  step('replaces the volumes of a node that is gone for good', async (rig) => {
    const node = await rig.machines.nodeOf('db-index-0');
    const server = await rig.gantry(
      `get pods -l role=data --field-selector spec.nodeName=${node.name} -o jsonpath={.items[0].metadata.name}`,
    );
    await rig.act(`delete pvc/index-db-index-0 pvc/objects-${server} --wait=false`);
    await rig.act(`delete pod/db-index-0 pod/${server}`);
    await rig.untilRecovered();
    await eventuallyPasses(async () => {
      const lists = await Promise.all([0, 1, 2].map((at) => rig.gantry(`exec db-${at} -- ls /data/synced`)));
      const files = lists.join('\n').match(/^ledger_\d+\.dat$/gm)!;
      expect(files).toHaveLength(2 * new Set(files).size);
    }, 180_000);
    await rig.untilWritesSucceed();
    // A gateway reads its own server's copy, and fails if that lacks the object.
    for (const at of [0, 1, 2])
      await rig.client.run(`${prelude}urls | s3 --fail-early --connect-to ::db-${at}.db-peers: --config -`);
  });
});
